package finding

import "time"

var criticalKinds = []Kind{
	{
		Code:    NoMajority,
		After:   3 * time.Second,
		Meaning: "At least half of the nodes do not answer. Shards that still have a majority keep working.",
		Advice:  "start the missing nodes, or repair the network; if their data is lost, see headcount recover",
	},
	{
		Code:    NodeDown,
		After:   3 * time.Second,
		Meaning: "A node does not answer. If it is gone for good, see docs/OPERATIONS.md#removing-a-node.",
		Advice:  "start the node, or read its log",
	},
	{
		Code:    ShardDown,
		After:   3 * time.Second,
		Meaning: "Shards have no majority, or no leader that has caught up. They take no writes.",
		Advice:  "check that a majority of each shard's replicas are running and can reach each other",
	},
	{
		Code:    ReplicasDiffer,
		Meaning: "The replicas of a shard hold different data, and no majority of them agrees. The shard takes no writes.",
		Advice: "start the nodes that are missing; if none is missing, remove the nodes with wrong counts from the cluster, " +
			"delete their data directories, and let them join again",
	},
	{
		Code:  WritesLost,
		Lasts: true,
		Event: true,
		Meaning: "A replica has acknowledged writes that its leader lacks, or a node has voted after it started from an older copy " +
			"of its disk.",
		Advice: "keep that node's data directory, and see docs/RECOVERY.md#acknowledged-writes-are-lost",
	},
	{
		Code:  MemoryFull,
		Lasts: true,
		Meaning: "A node is over its memory budget, so all nodes refuse new and renewed memberships. See " +
			"docs/OPERATIONS.md#memory-limit.",
		Advice: "give the nodes more memory, add nodes and split shards, empty segments, or wait for a tick to remove expired " +
			"memberships",
	},
	{
		Code:  DiskFull,
		After: 2 * time.Second,
		Meaning: "The disks of a majority of a shard's replicas are nearly full. The shard refuses additions first, then removals, " +
			"and erasures last.",
		Advice: "make room on those disks without deleting the nodes' files, or bring PostgreSQL back if it is down; writes then " +
			"resume by themselves",
	},
	{
		Code:  SegmentsFull,
		Lasts: true,
		Meaning: "A shard has reached cluster.segments_max, and refuses writes that would create a segment. A segment whose " +
			"members have all expired counts until the next tick removes it.",
		Advice: "raise cluster.segments_max with headcount set, or empty segments that are not needed; then repeat the refused " +
			"writes",
	},
	{
		Code:  OutboxFull,
		Lasts: true,
		Meaning: "A shard refuses all writes, because its outbox of writes for PostgreSQL is full, or its leader's disk does not " +
			"keep up with it. See docs/POSTGRES.md#when-postgresql-is-down.",
		Advice: "bring PostgreSQL back, or raise postgres.outbox_bytes_max with headcount set",
	},
	{
		Code:    PostgresReplaced,
		After:   3 * time.Second,
		Lasts:   true,
		Acts:    true,
		Meaning: "A node's database is empty, or is not the one that the cluster has been copying to.",
		Advice: "restore the database, or correct postgres.url; if all nodes show this finding, and you want to start a new copy " +
			"in that database, run headcount dismiss postgres-replaced",
	},
	{
		Code:  PostgresTaken,
		After: 3 * time.Second,
		Lasts: true,
		Acts:  true,
		Meaning: "The database belongs to another cluster, so this cluster does not use it. Dismissing the finding takes the " +
			"database over, but loads nothing from it.",
		Advice: "if this cluster is a rehearsal, stop it; if its URL is wrong, correct that; only if it is to have this database, " +
			"stop the other cluster for good and run headcount resync; see docs/POSTGRES.md#two-clusters-on-one-database",
	},
	{
		Code:  OwnerUnchecked,
		After: 3 * time.Second,
		Lasts: true,
		Acts:  true,
		Meaning: "All nodes have started on rebooted hosts or copied disks and cannot read PostgreSQL, so they refuse writes, " +
			"lookups and member lists. If you dismiss the finding and the disks are older copies, erased users come back.",
		Advice: "bring PostgreSQL back, with the cluster's database; only if these are the newest disks of the cluster, and it " +
			"has not been replaced, run headcount dismiss owner-unchecked to serve without it",
	},
	{
		Code:    PostgresGap,
		Lasts:   true,
		Meaning: "PostgreSQL lacks writes that the cluster cannot copy again. Erased users may be back in the table.",
		Advice: "restore PostgreSQL to a later time, or repeat the missing writes and run headcount verify --close-gaps; see " +
			"docs/POSTGRES.md#closing-a-gap",
	},
	{
		Code:    RowsRefused,
		Lasts:   true,
		Meaning: "PostgreSQL has rejected writes, which may include erasures.",
		Advice: "read the errors in the table quarantine, remove their cause, and release the rows; see " +
			"docs/POSTGRES.md#quarantine",
	},
	{
		Code:  PostgresDiffers,
		Lasts: true,
		Acts:  true,
		Meaning: "A check or a member list has found that PostgreSQL differs from the cluster. Member lists and exports of those " +
			"segments fail.",
		Advice: "run headcount verify to find the rows that differ, repair them as docs/POSTGRES.md#repairing-a-difference says, " +
			"and run headcount dismiss postgres-differs to have the copy checked again",
	},
	{
		Code:  SegmentIncomplete,
		Lasts: true,
		Acts:  true,
		Meaning: "A recovery has left segments half emptied or half replaced. Their counts are wrong, and their member lists get " +
			"503.",
		Advice: "import the segments again with --replace, or empty them; to use them as they are, run headcount dismiss " +
			"segment-incomplete",
	},
	{
		Code:  ResyncNeeded,
		Lasts: true,
		Event: true,
		Acts:  true,
		Meaning: "The cluster was restored or recovered, or PostgreSQL has writes that the cluster lacks, which may be erasures. " +
			"It refuses writes, lookups and member lists until a resync (see docs/RECOVERY.md#resync).",
		Advice: "run headcount resync; only if the database is gone, or this is a rehearsal without one, run headcount dismiss " +
			"resync-needed to serve the older data",
	},
	{
		Code:    ResyncRunning,
		Meaning: "A resync is loading the cluster from PostgreSQL, and all nodes refuse writes meanwhile.",
		Advice:  "wait for the resync to end, or stop the command headcount resync",
	},
	{
		Code:    WebhookLost,
		Lasts:   true,
		Event:   true,
		Meaning: "The feed of changes has deleted events before a webhook received them. They may include erasures.",
		Advice: "check that the receiver lists the members again and forgets all other users, who may have been erased; then run " +
			"headcount dismiss webhook-lost-changes",
	},
}
