package finding

import "time"

var infoKinds = []Kind{
	{
		Code:    NodeDrained,
		Meaning: "A node is drained for maintenance. See docs/OPERATIONS.md#draining-a-node.",
		Advice:  "when the node's maintenance is over, run headcount undrain NODE",
	},
	{
		Code:    RestartNeeded,
		Meaning: "A node's cluster.yml has changes that take effect only at a restart.",
		Advice:  "restart the node when convenient",
	},
	{
		Code:  SettingsDiffer,
		After: 5 * time.Second,
		Meaning: "A node's cluster.yml differs from the settings that are in force, as after headcount set, or because its value would " +
			"drop points of the history. See docs/OPERATIONS.md#settings.",
		Advice: "run headcount set to see the values in force; correct cluster.yml, or change the cluster's values with headcount set",
	},
	{
		Code:    NodeNotJoined,
		After:   5 * time.Second,
		Meaning: "A node that cluster.yml lists has not joined since a restore or a recovery.",
		Advice:  "start the node with an empty data directory",
	},
	{
		Code:    SplitsEarly,
		Meaning: "The setting cluster.split_at is 128MiB, which splits shards even where that only slows writes down.",
		Advice: "to split shards only when that helps, run headcount set cluster.split_at auto, and write the same in cluster.yml " +
			"if it has the key",
	},
	{
		Code:    ZoneCrowded,
		After:   5 * time.Second,
		Meaning: "Some shards would stop if one zone failed.",
		Advice:  "add nodes in another zone",
	},
	{
		Code:    NodeIdle,
		After:   5 * time.Second,
		Meaning: "A node holds no shard, because there are too few shards or the node has no room for one.",
		Advice:  "to give the node a shard, add shards with headcount split",
	},
	{
		Code:    NodeOpen,
		Meaning: "A node listens on an address other than loopback without requiring TLS or tokens.",
		Advice:  "require TLS and tokens, as docs/SECURITY.md#securing-a-running-cluster describes",
	},
	{
		Code:    ReleasesDiffer,
		Meaning: "The nodes run different releases. See docs/UPGRADING.md.",
		Advice:  "finish the upgrade, one node after the other",
	},
	{
		Code:  LayoutOld,
		After: 5 * time.Second,
		Meaning: "The table of memberships in PostgreSQL has indexes that make renewals slower, and waits for its conversion. See " +
			"docs/UPGRADING.md#converting-the-table.",
		Advice: "if the conversion has failed, run headcount migrate up as the table's owner, and not through a pooler; otherwise " +
			"wait",
	},
}
