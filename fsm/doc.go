// Package fsm is the deterministic state machine of one shard: who is in which segment until
// when, and everything that must survive with it.
//
// # Guarantees
//
// Two machines that applied the same entries up to the same index hold the same state, and
// [Machine.Stats] proves it with a digest. Apply reads no clock, no randomness, no map order and
// no local configuration: time comes from the entries, limits from replicated [Settings].
//
//   - A membership is counted from the entry that created it until its bucket ends. The later
//     expiry wins; an earlier one never shortens it.
//   - A batch carries (origin, epoch, sequence) and takes effect at most once.
//   - Of the ordered records of a membership, the one with the highest value decides: see ordered.go.
//   - The records of an upload count as of its beginning: see upload.go.
//   - After a split, records of the child's users have no effect here: see docs/design/SHARDING.md.
//   - Memberships not yet in PostgreSQL wait in the outbox, which is in every snapshot and is
//     trimmed by an entry. It keeps a window of the last acknowledged entries, in case PostgreSQL is
//     set back. What memory has no room for is on disk, see [Spool].
//
// # Time and expiry
//
// Bucket b covers the expiries in ((b-1)·width, b·width], and its memberships stop counting at
// b·width. The machine's time is the highest that any entry carried, in Unix seconds. It decides
// statuses. Counts are read at the reader's time. The read watermark and the watermark are buckets:
// live counts leave out those up to the first, and a tick has drained those up to the second.
// expire.go explains how an expired membership leaves memory, and which steps are replicated.
//
// # Invariants
//
//	watermark <= time/width, watermark <= read watermark
//	every stored membership has bucket > watermark
//	segment.stored = sum of its histogram = its memberships in the table > watermark, or in those of a division
//	a membership of the table > watermark has a segment in numbered, which may be emptied
//	an index that is not missing has a hint for every stored membership of its segment
//	segment.live   = sum of its histogram in the buckets > read watermark
//	index, time, watermark, last tick, acknowledged and dropped only grow; dropped <= acknowledged
//
// # Concurrency
//
// Raft calls Apply, Snapshot and Restore (or Install) from one goroutine, and Persist from another while Apply
// goes on. UseSpool, OnSplit and NoteExcluded are called before the machine is in use, and Fork
// needs the machine to itself. One goroutine at a time may call SpoolOutbox. Any goroutine may call the other methods.
//
// One lock protects the state. Readers hold it shared, and a [Preparation] or [Machine.Reclaim] holds it
// exclusively, each for a fraction of a millisecond at most. Apply holds it for a whole entry, so Count,
// Counts and Shape read a copy instead: see board.go.
//
// # Structure
//
// Package table holds the memberships, one row per user. For each segment, histogram counts them by
// bucket, and hints says where those of a small segment are. All three lie in slab's memory, outside
// Go's heap. An audience is counted by a scan of the table: see scan.go. Before a split, the rows move
// into two other tables: see division.go. docs/design/STATE_MACHINE.md has drawings, and docs/design/SNAPSHOTS.md the
// format of a snapshot.
//
// # Failures
//
//	an entry that does not decode          panic: it was validated before it was proposed
//	a snapshot with a flipped or lost byte Restore returns an error, the state stays as it was
//	the same, given to Install             an error, and after the header the machine is vacant
//	a frame too large to be restored       Persist returns an error, the log keeps the entries
//	a record out of bounds                 that record's status says so
//	the outbox is full                     the whole batch is refused, nothing of it applied
//	the disk takes nothing to spool        SpoolOutbox returns an error, memory keeps it, OutboxIsFull in the end
//	the disk gives back something else     panic: a restart builds the outbox anew
package fsm
