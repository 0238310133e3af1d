// Package pgsink copies a shard's outbox to PostgreSQL.
//
//	Outbox.Next ─> fold ─> flush: one transaction ─> PostgreSQL
//	Outbox.Ack  <─ acker <──────┘
//
// # Promise
//
// Every entry of the outbox takes effect in PostgreSQL exactly once, and for each membership in log order,
// whatever fails in between: this node, PostgreSQL, the connection, the leadership.
// Rows and cursor are written in one transaction, and the cursor is moved by
// compare-and-set:
//
//	transaction: cursor(incarnation, shard) = from  ->  to
//	             and the effect of the entries from+1 ... to
//
// So of two leaders that flush the same entries one fails as a whole (it is fenced), and
// the outcome of a transaction whose COMMIT got no answer is found by reading the cursor,
// which waits for a transaction that still holds it. Invariants, for one stream:
//
//	Dropped <= Acked <= cursor        acknowledged only after the commit
//	cursor <= Reach                   a leader acknowledges once before it flushes, so the log
//	                                  knows which leaders flushed; a cursor beyond that is not
//	                                  from this log
//	cursor never goes back unless PostgreSQL itself was set back: see Gap
//
// The compare-and-set is the first statement of a flush, so that a fenced flush touches
// no row. Only flushes that overlap to catch up write rows before it: see slice.
// Deletions and insertions are separate statements, since all parts of one statement see the
// same snapshot: it cannot delete and insert the same key.
//
// A small segment that is emptied or replaced becomes deletions and puts of its members, which fold with
// the other rows: see run.expand. A large one has more rows than a transaction should. Its entry
// is worked off in many transactions, while other writes overtake it. The cursor stays before it, and counts the steps of it that
// are done, so each takes effect once too: see aside and sweep. The members of a large draft wait outside the table: see drafts.go.
//
// A suppression is an erasure whose flush also stores the user's hash: see suppressions.go. [Sink.Database] reads
// everything back, for a cluster that is to be made equal to PostgreSQL.
//
// A flush also writes the events of watched segments: see changes.go and package feed.
//
// Package pglayout says how the table is indexed. The leader of shard 0 converts that of an earlier release: see convert.go.
//
// What could not be copied is noted in the database itself, so every node can report it: see [Losses].
//
// # Needs
//
// An [Outbox] per shard led, and PostgreSQL 12 or newer, reached directly or through
// a pooler (in transaction mode: with default_query_exec_mode=exec). It need not be up:
// [Open] does not connect, and [Sink.Run] waits for it with jittered backoff. The schema
// is brought up to date before the first flush, or before the first suppression or watch: see versionReleased.
//
// # Concurrency
//
// One Sink per node; its methods may be called from any goroutine. One [Sink.Run] per
// shard led, under the context of that leadership; it returns when the context ends,
// after its goroutines. Close the Sink after the last Run has returned.
//
// # Bounds
//
// Connections: shards + 2, and one to migrate. Rows in memory: two batches per Run, the one that is being
// written and the next, each of FlushRowsMax rows or a single entry, and as many members
// of small segments. On disk: the differences of up to three segments per Run. Acknowledgements in
// flight: one per Run. Time: connecting, waiting for a lock, a statement and a round trip
// each have a limit ([Options]).
//
// # Failures
//
//	PostgreSQL unreachable, overloaded,    the session ends; backoff, connect, read the
//	read-only, shutting down, deadlock     cursor, go on. The outbox keeps everything
//	connection lost at COMMIT              the same: the cursor tells what happened
//	statement too slow                     the same, and the next batches are smaller
//	somebody else moved the cursor         fenced: rolled back; read the cursor, go on
//	a row is refused (SQLSTATE classes     the batch is bisected; what is refused goes to the
//	21, 22, 23, 27, 44, P0; 54000)         table quarantine in the same transaction
//	flushes that overlap get in each       they are rolled back and written one after the other;
//	other's way, or lack connections       the Run keeps to one connection for a while
//	tables or keys missing, or no cursor   nothing is written: see pglayout.Guard. Only an empty database
//	of this cluster                        that the cluster has not used, or was told to use, is migrated
//	schema newer than this program         refused until the program is updated; the outbox waits
//	cursor behind the acknowledgement      PostgreSQL was set back or replaced: what the outbox
//	                                       still has is flushed again, in order; what it no longer
//	                                       has is lost there: a Gap is reported, the cursor moves on
//	acknowledging fails                    repeated; flushing goes on
package pgsink
