// Package write carries writes from the node that a client asks to the log of their shard.
//
//	Batcher.Add ─> sender ─> Forward, unless this node leads ─> Proposer.Submit ─> Gate ─> Raft ─> every fsm.Machine
//
// A [Batcher] collects the writes that arrive at this node for one shard. While a batch is in flight the next one
// fills, and for a moment after that; [Rounds] has the batches of all shards leave together. A leader's [Gate] holds
// them until the rounds of the other nodes have arrived too, and each shard's [Proposer] then puts its batches into one
// log entry. A write is acknowledged when its entry is committed, and applied on the leader.
//
// Small requests and bulk ones take this way separately, so that a single write overtakes an import: see [Lane].
//
// # At most once
//
// A Batcher has a few senders. Each has one batch in flight, named by (instance and sender, epoch, sequence). When the
// leader changes or a reply is lost, the sender sends the same batch again to whoever leads now, and the state machine
// answers a repeat from memory. A batch that has failed is fenced by the next one, whose sequence is higher.
//
// The epoch rises with each start of the node. It is kept on disk, so a restarted node is never taken
// for its former self.
//
// # Soon or never
//
// A batch is due [BatcherOptions.Timeout] after its first write. That deadline travels with it, and no leader proposes
// it later. A node that was absent meanwhile, or just before, does not send it: see [Timely].
//
// # Failures
//
//	no leader, queue full, outbox full    fault.NotApplied: the write had no effect and never will
//	leadership or reply lost, time over   fault.Unknown: it may have had its effect, or may yet
package write
