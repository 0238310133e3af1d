// Package node is one running node of a cluster: its replicas and mirrors of the shards, the
// write path, the reads, and its part in joining, leaving and ticking.
//
// # How a write becomes a count
//
//	Node.Write ─> batcher ─> sender ─> proposer of the shard's leader ─> Raft ─> every fsm.Machine
//
// A [batcher] collects the writes that arrive at this node for one shard. While a batch is in
// flight the next one fills, and for a moment after that. The leader's [proposer] puts the
// batches that have arrived from all nodes into one log entry, in the same way. A write is
// acknowledged when its entry is committed and applied on the leader.
//
// # At most once
//
// A node has two [sender]s for each shard. Each has one batch in flight, under (instance and
// sender, epoch, sequence). When the leader changes or a reply is lost it sends the same batch
// again, to whoever leads now, and the state machine answers a repeat from memory. A batch that
// has failed is fenced by the next one, whose sequence is higher.
//
// The epoch is the number of times that the node has started, kept on disk, so a
// restarted node is never taken for its former self.
//
// # Shards
//
// A node has a [shard] for each one of the cluster, and in it a [replica], a [mirror], or for a
// while both. [core.cover] chooses the shards of a sum. docs/SHARDING.md says how replicas move and
// shards split.
//
// # Time
//
// Memberships expire by the cluster's time, which a wrong clock does not change: see [clock].
//
// # Leadership
//
// What only a leader does (proposing, ticking, copying to PostgreSQL, changing
// the group's configuration) runs under a context that ends with the leadership,
// and is waited for before the next term's work begins.
//
// # Failures
//
//	no leader, queue full, outbox full    [NotApplied]: the write had no effect and never will
//	leadership or reply lost, time over   [Unknown]: it may have had its effect; repeating is safe
//	a log write fails or stalls           the process ends: what is on disk is no longer known
//	a replica falls behind                reads that ask for more wait, then fail with [Behind]
//	another process has the same data     one of the two ends: see process
//	a replica's data is damaged           it has no vote until the others have sent it anew: see damage
//
// # Concurrency
//
// Every method of [Node] may be called from any goroutine. [Node.Close] stops and
// waits for everything that [Open] started.
package node
