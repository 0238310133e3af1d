// Package raftgroup is one Raft group on this node: hashicorp/raft with everything that it needs
// around it, on disk and on the network.
//
// # How an entry becomes durable and applied
//
//	Group.Apply ─> leader's log ─┬─> leader's disk ────┐
//	                             └─> followers' disks ─┴─> committed ─> machines
//
// The leader's disk writes an entry while the followers write it ([writeBehindLog]), so a round takes
// one sync and not two. Raft may therefore take an entry for committed that the leader has not
// written yet. Two places hold it back until it is written: the leader's machine
// ([durableMachine]), and what followers are told ([raftTransport]).
//
// # Invariants
//
//	what any machine has applied is on the disks of a majority, the leader among them
//	machines at the same index have applied the same commands
//	a follower has written what it confirms
//	a vote is written before it is given
//
// # Leadership
//
// [Group.Run] calls what only a leader may do under a context that ends with the leadership, and
// waits for it before this node's next term begins. [Group.Barrier] comes first there: a new
// leader may not have applied what earlier ones committed.
//
// # Many groups
//
// The groups of a node have one [Host]. Their heartbeats to another node travel in one request
// ([pulse]), and an idle group sends nothing else ([quiescence]). Small appends share that connection
// ([kindAppend]), and their syncs ([logstore.Journal]).
//
// # Failures
//
//	a write to the log fails, or does not end    the process ends: what is on disk is not known
//	what was synced is damaged or gone           [Open] fails with a [Damage]: the replica must not vote
//	an entry turns out damaged when it is read   the process ends, and the next [Open] fails so
//	an append was not synced when power failed   it is cleared: nobody was told that it is there
//	log.db or wal-meta.db is damaged             it is made anew from its copy, if the log is not in it
//	the newest snapshot is damaged               the one before serves if the log reaches back to it
//	a snapshot fails                             the log grows until one succeeds
//	a follower is down                           it is tried ten times a second
//	a peer freezes within a request or snapshot  the stream ends after five seconds
//	the network was cut                          a follower has everything again within two seconds
//	[Group.Apply] fails with [NotProposed]       the entry is never applied
//	[Group.Apply] fails otherwise                the entry may yet be applied
//
// # On disk
//
//	log.db              Raft's term and vote; and the log, with [LogInBolt]
//	wal/                the log, with [LogInWAL]
//	snapshots/          the last two
//	retired-snapshots/  older ones, while they are deleted
//	  control           up to where the log is synced, and copies of the bbolt files
//
// Beside the groups is the [logstore.Journal], by which those of a node with many share their syncs. It is
// used only once no earlier version can come back.
//
// Each entry carries a checksum in its extensions, and each meta.json one behind its end. Earlier
// versions ignore both, and delete the control file when they start; so they can go on with the same
// directory, and this version with what they leave.
//
// # What the libraries need
//
//	hashicorp/raft v1.8.0
//	  a heartbeat changes the term beside the main loop    heartbeat.go
//	  a silent leader is noticed up to two timeouts late   election_timeout.go
//	  replication backs off for up to ten seconds          transport.go
//	  an idle leader repeats what is committed for ever    quiescence.go
//	  a commit index beyond what the follower has          transport.go
//	  an append that overlaps the snapshot is rejected     log_boundary.go
//	  the log's old end outlives an installed snapshot     log_boundary.go
//	  a late snapshot deletes confirmed entries            snapshot_receive.go
//	  a snapshot is taken while another is installed       snapshots.go
//	  snapshots back off, and outlast the leadership       snapshot_send.go
//	  a stream waits for a frozen peer for hours or more   stream.go
//	  a dead stream in the pool costs a request            stream.go
//	  a voter refuses a candidate that it does not know    votes.go
//	  a voter that is being removed blocks elections       removal.go
//	  a transfer to a silent voter holds up writes         transfer.go
//	  a late TimeoutNow deposes the leader                 transfer.go
//
// # Concurrency
//
// Every method of [Group] may be called from any goroutine. [Group.Close] waits for everything
// that [Open] started.
package raftgroup
