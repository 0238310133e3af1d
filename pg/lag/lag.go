// Package lag limits how far a sender of writes may be ahead of the copy in PostgreSQL. Imports and postgres.lag_max both use it:
// a sender notes its writes in a [Window], and waits while [Window.IsAhead] is true.
//
// The age of the oldest write that the copy lacks is not enough: by the time that it shows, a sender that is five times as fast
// has queued five times the limit. So the rule also bounds the records, by the rate at which the copy takes them. Each sender
// measures its own part of that rate, so senders need not know of each other.
package lag

import "time"

const (
	// StuckAfter is for how long a copy may show no progress before it holds up nobody.
	StuckAfter = 30 * time.Second

	measuredMin = 50 * time.Millisecond // nobody asks more often, so a shorter time says nothing about the rate
	pendingMax  = 1 << 14               // further writes are joined to the last
)

// Limit is how far a sender may be ahead of the copy to PostgreSQL: by the time Age, and by the number of records that are copied
// in that time.
type Limit struct {
	Age                    time.Duration
	RecordsMin, RecordsMax int64 // whatever the rate
}

// Window tracks the writes of one sender that have not reached PostgreSQL yet. V is the version of a write. The zero value is
// ready. It reads no clock, and has no lock.
type Window[V any] struct {
	Pending      []Write[V] // oldest first
	Sent, Copied int64      // records
	Moved        time.Time  // when the copy last got further, or had nothing to do

	rate float64 // records a second
}

// Write is an acknowledged request.
type Write[V any] struct {
	Version V
	sent    int64 // records, up to and with its own
	lacked  int64 // how many of sent the copy lacked at the time
	at      time.Time
}

// Add notes an acknowledged request.
func (w *Window[V]) Add(version V, records int64, now time.Time) {
	if len(w.Pending) == 0 {
		w.Moved = now
	}
	w.Sent += records
	w.Pending = append(w.Pending[:min(len(w.Pending), pendingMax-1)], Write[V]{version, w.Sent, w.Sent - w.Copied, now})
}

// Pass records that the first n pending writes have reached PostgreSQL.
func (w *Window[V]) Pass(n int, now time.Time) {
	last := w.Pending[n-1]
	w.Pending, w.Copied, w.Moved = w.Pending[n:], last.sent, now
	w.rate = float64(last.lacked) / max(now.Sub(last.at), measuredMin).Seconds()
}

// IsAhead reports whether the records up to position are further ahead of the copy than l allows. position is a current or
// earlier value of w.Sent.
func (w *Window[V]) IsAhead(position int64, l Limit, now time.Time) bool {
	if len(w.Pending) == 0 || position <= w.Copied || now.Sub(w.Moved) >= StuckAfter {
		return false
	}
	limit := min(max(int64(w.rate*l.Age.Seconds()), l.RecordsMin), l.RecordsMax)
	return position-w.Copied > limit || now.Sub(w.Pending[0].at) > l.Age
}
