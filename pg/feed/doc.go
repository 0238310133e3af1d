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
package feed
