package finding

import "sync/atomic"

// Refusals gives a finding about a limit its [Finding.Latest], so that a dismissal does not hide writes that are refused
// afterwards. Its methods may be called from any goroutine.
type Refusals struct {
	unseen atomic.Bool
	latest atomic.Int64
}

// Note says that a write has been refused. It reads no clock.
func (r *Refusals) Note() { r.unseen.Store(true) }

// Latest returns the time of the last refusal, or 0 if there was none. That time is the now of the first call after the refusal.
func (r *Refusals) Latest(now int64) int64 {
	if r.unseen.Swap(false) {
		r.latest.Store(now)
	}
	return r.latest.Load()
}
