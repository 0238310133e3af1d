// Package link carries what the replicas of a Raft group send each other. [Transport] is hashicorp/raft's
// network transport, extended to check, delay or rewrite the requests that the library would mishandle.
// The groups of a node share a [Hub].
//
//	out   Raft ─> Transport ─┬─> the group's streams: votes, snapshots, appends
//	                         └─> Hub: heartbeats (pulse.go), small appends (shared_append.go)
//	in    streams, Hub ─> checks and rewrites (receive.go) ─> Raft's main loop
//
// The package reads the log, the snapshots and the state of the running Raft, and writes no file.
//
// # Guarantees
//
//   - A follower is told that an entry is committed only once the entry is durable on the leader, and
//     the follower is known to have the same one.
//   - Raft gets no entry that fails its checksum, no request from a node that lacks the [Fence], and none
//     to which the [LossCheck] objects.
//   - Only Raft's main loop changes the term. Heartbeats are answered even while it waits for the disk.
//   - An idle group sends nothing but heartbeats, and those of all groups go to a node in one request.
//   - A leader is replaced before the heartbeat timeout only if a majority has seen its process end.
//   - A follower that is down is tried ten times a second.
//   - A stream whose peer freezes within a request or a snapshot ends after five seconds.
//   - Once a cut in the network ends, a follower is reached again within two seconds.
//
// # Workarounds for hashicorp/raft v1.8.0
//
//	replication backs off for up to ten seconds                transport.go
//	the commit index may exceed what the follower has          transport.go
//	a heartbeat changes the term outside the main loop         heartbeat.go
//	an idle leader repeats its commit index for ever           quiescence.go
//	a follower hears of a commit only after a timeout          commit.go
//	an append that overlaps the snapshot is rejected           log_boundary.go
//	the log's old end is remembered after a snapshot           log_boundary.go
//	the log's old entries are kept after a snapshot            log_boundary.go
//	a late snapshot deletes confirmed entries                  snapshot_receive.go
//	a snapshot is taken while another is installed             snapshot_receive.go
//	sending a snapshot backs off, and outlasts the leadership  snapshot_send.go
//	a stream waits for a frozen peer for hours                 stream.go
//	a dead stream in the pool costs a request                  stream.go
//	a leader that has exited is waited for                     succession.go
//	a voter refuses a candidate that it does not know          votes.go
//	a voter that is being removed blocks elections             removal.go
//	a transfer to a silent voter holds up writes               transfer.go
//	a late TimeoutNow deposes the leader                       transfer.go
//	a leader that waits for its disk cannot step down          leader.go
package link
