// Package logstore keeps the log of one Raft group on disk, with Raft's term and vote. It knows
// nothing of the network or of the Raft that uses it.
//
// A [Store] has the log in hashicorp/raft-wal or in bbolt, and moves it when the setting changes. The
// stores of a node may share a [Journal], which makes their small appends durable with one sync.
//
// # Guarantees
//
//   - Every write is durable when its method returns, except for [Store.StoreBehind].
//   - Entries become durable in order, so those that are not yet durable are the end of the log.
//     [Store.Durable] says where they begin, and [Store.Wait] waits for them.
//   - A write that fails or hangs ends the process, because what is on disk is then unknown.
//   - Nothing that was synced is lost silently, be it in the log or in a snapshot: [Open] or [Store.Recover]
//     fails with a [disk.Damage]. See [mark].
//     An entry that turns out to be damaged later ends the process, and is never returned.
//   - An append that was not synced when the power failed is cleared. Nobody was told that it is there.
//
// # On disk
//
//	log.db                     Raft's term and vote; with [Bolt], the log too
//	wal/                       the log, with [WAL]
//	retired-snapshots/control  the [mark], and copies of the bbolt files
//	../journal                 the [Journal], beside the groups' directories
//	[Options.Witness]          a copy of the mark
//
// Each entry has a checksum in its extensions. A damaged log.db or wal-meta.db is rebuilt from its
// copy, unless it holds the log.
//
// # Workarounds
//
//	hashicorp/raft v1.8.0
//	  an empty log is compacted                                store.go
//	  a replica whose disk hangs passes for alive              watchdog.go
//	  entries outlive the snapshot that replaces them          recover.go
//	hashicorp/raft-wal v0.4.2
//	  after a kill between two segments, no append succeeds    wal_meta.go
//	  the first unreadable frame is taken for the log's end    wal_check.go
//	  the remains of a torn append are read as entries         wal_check.go
//	  a failure to begin a segment is only logged              wal.go
//	  a gap in the log is refused                              wal.go
//	  a segment ends only when it is full                      purge.go
//	  entries that were cut off the front are still found      wal.go
//	  old segments are deleted while the log is locked         wal_segments.go
//	go.etcd.io/bbolt v1.5.0
//	  a damaged page panics, faults or is allocated twice      bolt_file.go
//	  free pages keep what was deleted                         bolt_log.go
package logstore
