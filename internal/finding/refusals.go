package finding

import "sync/atomic"

// Refusals tracks when a limit last refused a write. That time becomes the [Finding.Latest] of the finding about the limit,
// so that dismissing the finding does not hide later refusals. Its methods may be called from any goroutine.
type Refusals struct {
	unseen atomic.Bool
	latest atomic.Int64
}

// Note says that a write has been refused. It reads no clock.
func (r *Refusals) Note() { r.unseen.Store(true) }

// Latest returns the time of the last refusal, or 0 if there was none. A refusal is dated by the argument now of the first
// call of Latest that follows it.
func (r *Refusals) Latest(now int64) int64 {
	if r.unseen.Swap(false) {
		r.latest.Store(now)
	}
	return r.latest.Load()
}
