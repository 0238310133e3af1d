// Package pgsink copies a shard's outbox to PostgreSQL.
//
//	Outbox.Next ─> fold ─> flush: one transaction ─> PostgreSQL
//	Outbox.Ack  <─ acker <──────┘
//
// # Promise
//
// Every entry of the outbox takes effect in PostgreSQL exactly once, and for each membership in log order,
// whatever fails in between: this node, PostgreSQL, the connection, the leadership.
// Rows and cursor are written in one transaction, which moves the cursor by compare-and-set of its index and time:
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
// Two things are committed ahead of the cursor: later expiries of unexpired rows, which may be written twice, and the work
// of jobs, which is recorded beside the cursor. What could not be copied is noted in the database: see [Losses].
//
// # Parts
//
// This package runs the sessions of a leader, and recovers the cursor between them. The rest is under internal:
//
//	outbox    reads entries, and acknowledges them
//	batch     folds entries into rows, without I/O
//	writer    builds every transaction, and owns the cursor; it lists the routes that a row can take
//	jobs      changes large segments while other writes overtake them, with diff and drafts
//	forks     finds where the copy of a restored cluster goes on
//	migrate   keeps the schema and the layout up to date
//	upkeep    deletes expired rows and suppressions, and erased users in drafts
//	readback  reads everything back for a resync
//	database, retry   time limits, errors and a circuit breaker
//
// # Needs
//
// An [Outbox] per shard led, and PostgreSQL 12 or newer, reached directly or through
// a pooler (in transaction mode: with default_query_exec_mode=exec). It need not be up:
// [Open] does not connect, and [Sink.Run] waits for it with jittered backoff. The schema
// is brought up to date before the first flush, or before the first suppression or watch.
//
// # Concurrency
//
// One Sink per node; its methods may be called from any goroutine. One [Sink.Run] per
// shard led, under the context of that leadership; it returns when the context ends,
// after its goroutines. Close the Sink after the last Run has returned.
//
// A Run that is behind divides its work among its part of [Options.Connections], also during a job. The transactions begin and
// commit in log order, and write their rows at the same time.
//
// # Bounds
//
// Connections: shards + 2 within [Options.Budget], one for [Sink.WatchLosses], and one to migrate.
// Rows in memory: two batches per Run, the one that is being
// written and the next, each of FlushRowsMax rows or a single entry, and as many members
// of small segments. Up to three large changes per Run are compared, each with its old and new members on disk
// and 8 MiB in memory. Acknowledgements in flight: one per Run. Time: connecting, waiting for a lock, a statement and
// a round trip each have a limit ([Options]).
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
//	another cluster owns the database      nothing is written, and the outbox waits: see package seat
//	schema newer than this program         refused until the program is updated; the outbox waits
//	cursor behind the acknowledgement      PostgreSQL was set back or replaced: what the outbox
//	                                       still has is flushed again, in order; what it no longer
//	                                       has is lost there: a Gap is reported, the cursor moves on
//	acknowledging fails                    repeated; flushing goes on
package pgsink
