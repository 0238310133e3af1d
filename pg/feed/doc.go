// Package feed keeps, in PostgreSQL, who entered and who left the watched segments. docs/CHANGES.md is its manual, and
// migration 8 of package pgsink has its tables and functions.
//
//	flush       Watches.Begin ─> Replay.Record ─┐
//	                                            ├─> headcount_record ─> events ─> Feed.Read
//	maintainer  horizon ─> headcount_expire ────┘                       timers
//
// # Timers
//
// A watched membership has a timer from its "entered" to its "left", so the two alternate. A timer is due no later than
// the expiry. A renewal leaves it alone: when it is due, the maintainer looks at the row, and moves it on or reports the
// expiry. Those who were members when the watch began get their timers in the background, which is called seeding. Until
// that is done, rows stand in for missing timers, and none of the watch goes off.
//
// # Flushes
//
// Before a flush, a shard's leader reads the timers of the memberships that it touches, and replays its writes on them in
// log order, each at the time of its entry. So the events do not depend on how the log is cut into flushes, or on how
// late these are. They are written by the flush's last statement, and thus exactly once.
//
// Between the reading and the writing, three things can happen:
//
//	another leader flushes     the cursor fences the flush
//	the watches change         their revision fences it; see [Feed.Align]
//	a timer goes off           the flush has found the same expiry, and a guard drops its event
//
// # Horizon
//
// Timers go off only up to the horizon, the time of the oldest write that PostgreSQL lacks. A write that is logged later
// with an earlier time is replayed at the horizon, and is fenced if that has moved meanwhile. The horizon does not wait for
// the segments that a shard has set aside (see [pglayout.Aside]). Their timers wait instead.
//
// # Order
//
// Events are numbered under a lock that is held until the commit, so whoever sees one sees all before it. Only the end of
// a flush holds the lock. Every holder sends its COMMIT along with the statement that takes it, so that a node which
// freezes does not stop the others. Flushes that write neither events nor timers share the lock. Readers take none.
//
// A database that is set back hands out numbers again, so an event's id begins with a stamp, which the cluster keeps
// rising: see [SQLRaise]. A cursor is valid while its number has its stamp, and none of its segments has a hole after it.
//
// A hole is a purged erasure, or a watch that has begun again. A cursor records the holes from before its reader began,
// which are no loss to it. An event's id does not, so as a cursor it fails at every later hole. A gap in the copy ends all
// cursors, and so does a restore of the cluster that brings other watches or an earlier time. A reader that goes backward
// is promised no completeness, and never gets [ErrGone].
//
// # Watches
//
// A watch applies to writes as they are flushed. So if the copy is behind, a watch that begins also gives events for
// earlier writes, and one that ends gives none for the writes that were not copied yet. The events of an ended watch stay.
// If it begins again, readers that start afterwards get none of them, but the numbers for each day still count them, as
// they count users who were erased later.
//
// # Limits
//
//   - A segment that nobody watches costs nothing, and readers hold up neither flushes nor writes.
//   - One flush at a time stores events, so more shards or connections do not raise their rate.
//   - One statement writes all events of a log entry, so statement_timeout must allow a few seconds.
//   - While a large segment is being emptied or replaced, its later events wait. An erasure does not wait, and the
//     user's events that are still waiting are left out.
//   - Timers go by the rows of users. If a row is in quarantine, or was changed by somebody else, its "left" may come at
//     the wrong time.
//   - If a write arrives seconds after its own expiry, and a watch begins or the segment is replaced before its bucket
//     ends, the user is taken for a member until then.
//   - While the cluster's time is in doubt, expiries and the start of watches wait, and events carry the last certain
//     time. Even a write that has expired since then gives "entered", and later "left".
package feed
