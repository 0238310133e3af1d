package finding

import "time"

var warningKinds = []Kind{
	{
		Code: NodeUnfit,
		Meaning: "A node is much slower than the others, or is the only one that cannot use PostgreSQL. It leaves the leadership " +
			"of its shards to other nodes until it has been healthy for a while.",
		Advice: "repair or replace the node's disk, processors or network; the other nodes lead meanwhile",
	},
	{
		Code:  NodeNotReady,
		After: 10 * time.Second,
		Meaning: "A node runs, but is not ready for clients (see docs/OPERATIONS.md#readiness). While the node joins or " +
			"leaves, this finding is only information.",
		Advice: "if the node stays unready, read its log",
	},
	{
		Code:    LinkDown,
		Meaning: "A node reaches some other nodes only through a third node.",
		Advice:  "check the network between these nodes",
	},
	{
		Code:    ReplicaBehind,
		After:   10 * time.Second,
		Meaning: "A node's replicas do not keep up with their leaders, or have no vote.",
		Advice:  "look at the node's disk, processors and network",
	},
	{
		Code:    ReplicaDamaged,
		Lasts:   true,
		Event:   true,
		Meaning: "A replica was damaged, differed from the others, or stopped applying writes.",
		Advice: "the other nodes restore the replica by themselves; test the node's disk and memory, then run headcount dismiss " +
			"replica-damaged",
	},
	{
		Code:    WritesSlow,
		After:   30 * time.Second,
		Meaning: "Most commits of a shard are slow, a write queue is nearly full, or a node keeps refusing bulk requests.",
		Advice:  "look at the disks, processors and network, write less, or add nodes",
	},
	{
		Code:    RequestsRefused,
		Meaning: "A node keeps answering 503 because it lacks capacity. The message names the route that was refused most often.",
		Advice: "have the sender ask less often or for less, spread its requests over the nodes, or give the node more processors " +
			"or memory; the node's log names the sender's token",
	},
	{
		Code:    RecordsRejected,
		Meaning: "A node has rejected many records of bulk requests in the last minutes.",
		Advice: "correct the sender, and send the records again; the replies to the sender have the details, and the node's log " +
			"names the sender's token",
	},
	{
		Code: MemoryCapped,
		Meaning: "The setting write.memory_bytes_max is above the limit of the node's container or service. The node uses a lower " +
			"limit, or the kernel may slow it down.",
		Advice: "raise the limit of the container or service, or lower write.memory_bytes_max and restart the node",
	},
	{
		Code:  MemoryLow,
		After: 5 * time.Second,
		Meaning: "Memberships take most of a node's memory budget, or its machine is running out of memory before the node reaches " +
			"any limit. See docs/OPERATIONS.md#memory-limit.",
		Advice: "give the nodes more memory, add nodes, or empty segments, before writes are refused",
	},
	{
		Code:    DiskLow,
		Meaning: "A node's disk is nearly full, or will soon have no room for additions.",
		Advice: "free disk space: additions are refused when most disks of a shard are nearly full, and a node exits when it " +
			"cannot write",
	},
	{
		Code:    PostgresUnset,
		After:   2 * time.Second,
		Meaning: "A node has no PostgreSQL URL, although the cluster copies to PostgreSQL or another node has a URL.",
		Advice:  "set postgres.url or HEADCOUNT_POSTGRES_URL on the node, and restart it",
	},
	{
		Code:  PostgresDown,
		After: 5 * time.Second,
		Meaning: "PostgreSQL takes no writes, or keeps failing to empty or replace a large segment. The message estimates when the " +
			"cluster will refuse writes (see docs/POSTGRES.md#when-postgresql-is-down).",
		Advice: "repair PostgreSQL or the connection to it before an outbox is full, or raise postgres.outbox_bytes_max with " +
			"headcount set to gain time; nothing is lost meanwhile",
	},
	{
		Code: PostgresBehind,
		Meaning: "Writes take a long time to reach PostgreSQL, which is expected after a large import. If the message names " +
			"write.expiry_step, see docs/CLIENTS.md#rounding-expiries.",
		Advice: "if the outbox keeps growing, look at PostgreSQL's disk and locks",
	},
	{
		Code:  CheckFailed,
		After: 7 * time.Second,
		Meaning: "A node cannot look for missing and quarantined rows in PostgreSQL, so the findings about those may be wrong or " +
			"absent.",
		Advice: "check that every node reaches PostgreSQL, and can read headcount_cursor and quarantine",
	},
	{
		Code:    CheckOverdue,
		Meaning: "The regular comparison of PostgreSQL with the cluster, which postgres.check_every schedules, is long overdue.",
		Advice:  "check that the copy keeps up, and read the log of the node that leads shard 0",
	},
	{
		Code:    UpkeepFailing,
		After:   20 * time.Second,
		Meaning: "The cluster cannot delete expired rows, ended suppressions, or erased users in the table headcount_drafts.",
		Advice:  "remove the cause of that error; until then, PostgreSQL keeps rows that should be deleted",
	},
	{
		Code:    ChangesLate,
		After:   5 * time.Second,
		Meaning: "The feed of changes is late in reporting expiries, or in deleting old events and erased IDs.",
		Advice:  "check that the copy of every shard keeps up, and look at PostgreSQL's disk and locks",
	},
	{
		Code:    WebhooksHeld,
		Lasts:   true,
		Acts:    true,
		Meaning: "The cluster was restored or recovered, and sends no webhooks until you dismiss this finding.",
		Advice:  "unless this is a rehearsal, run headcount resync, and then headcount dismiss webhooks-held",
	},
	{
		Code:  WebhookFailing,
		Lasts: true,
		Meaning: "Deliveries to a webhook keep failing, or a node has webhooks but no PostgreSQL. See " +
			"docs/CHANGES.md#webhooks.",
		Advice: "repair the delivery before the feed deletes the waiting changes, or take the webhook out of cluster.yml",
	},
	{
		Code:    WebhookBehind,
		Meaning: "Events wait a long time for their delivery to a webhook, which is expected after a large import.",
		Advice: "if the lag keeps growing, make the receiver faster or raise batch_max, and check that all nodes have the webhook " +
			"in cluster.yml",
	},
	{
		Code:    ClockWrong,
		After:   2 * time.Second,
		Meaning: "A node's clock differs from the cluster's time by more than cluster.bucket_width.",
		Advice:  "correct the node's clock",
	},
	{
		Code:  TimeInDoubt,
		After: 5 * time.Second,
		Meaning: "All nodes were down, and the cluster is not sure of the time, so it pauses its ticks and the purging of erased " +
			"IDs. After a long outage, this can last for ten minutes although all clocks are right.",
		Advice: "start all nodes, and check that their clocks are right",
	},
	{
		Code:    DraftLeft,
		Meaning: "A temporary segment of an import or a resync has stopped growing, so that command was probably cut off.",
		Advice:  "unless the import still runs, remove the temporary segments with headcount empty, and start the import again",
	},
	{
		Code:    PurgeOverdue,
		Meaning: "A node is late in purging the IDs of erased users from its files.",
		Advice:  "check the node's disk, or raise cluster.purge_within; see docs/ERASING.md#where-data-remains",
	},
	{
		Code:    BackupFailed,
		After:   2 * time.Second,
		Meaning: "A scheduled backup has failed or is overdue. The finding ends when any node has written a backup.",
		Advice: "check that the directory or bucket of the backups can be written and has room, and that all nodes have the " +
			"schedule",
	},
	{
		Code: CertificateOld,
		Meaning: "A node's certificate, or that of an authority above it, expires soon. See " +
			"docs/SECURITY.md#renewing-a-certificate.",
		Advice: "renew the certificate, or find out why its automatic renewal has failed",
	},
	{
		Code: FilesRefused,
		Meaning: "A node ignores a change to its cluster.yml, tokens or certificates, because the change is invalid or would keep " +
			"the node from starting.",
		Advice: "correct the files before the node restarts, and test them with headcount serve --check; until then, the node " +
			"keeps its previous configuration",
	},
	{
		Code:    TokensDiffer,
		After:   10 * time.Second,
		Meaning: "The nodes have different tokens, or give them different roles or prefixes.",
		Advice:  "give every node the same tokens; until then, a revoked token may work on some of them",
	},
	{
		Code:    ReplicasFew,
		After:   5 * time.Second,
		Meaning: "Shards have fewer replicas than cluster.replicas asks for.",
		Advice: "add nodes; a shard needs three replicas to survive the loss of a node, so lower cluster.replicas only if you " +
			"accept that risk",
	},
	{
		Code:    ReplicasLowered,
		Lasts:   true,
		Acts:    true,
		Meaning: "A command or a file has lowered cluster.replicas.",
		Advice: "if that was a mistake, set cluster.replicas back with headcount set; otherwise run headcount dismiss " +
			"replicas-lowered",
	},
	{
		Code:  SegmentUnprotected,
		After: 5 * time.Second,
		Meaning: "A node's cluster.yml lists a segment as protected, but the cluster does not protect it. See " +
			"docs/ERASING.md#opt-outs.",
		Advice: "protect the segments with headcount set write.protected_segments, or take them out of cluster.yml",
	},
	{
		Code:  SplitBlocked,
		After: 5 * time.Second,
		Meaning: "There is too little memory to split a shard, no split or move would relieve a full node, or a node cannot " +
			"prepare a split.",
		Advice: "add nodes, or give them more memory",
	},
	{
		Code:    Panicked,
		Lasts:   true,
		Event:   true,
		Meaning: "A request has hit a bug in Headcount.",
		Advice:  "report the bug with the lines of the node's log, then run headcount dismiss request-panicked",
	},
	{
		Code:    LogBlocked,
		Lasts:   true,
		Event:   true,
		Meaning: "Nothing reads a node's standard error, or the node has dropped log lines, which may include audit lines.",
		Advice:  "repair the program that collects the node's log, then run headcount dismiss log-blocked",
	},
}
