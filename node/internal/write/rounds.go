package write

import (
	"sync"
	"sync/atomic"
	"time"

	"headcount/internal/wait"
)

// roundMax bounds how long a round in flight holds up the next. It is above what one takes at full load.
const roundMax = 100 * time.Millisecond

// Rounds has the batches of all shards leave a node together. The zero value is ready.
//
// The writers of an acknowledged batch come back for any shard, so no shard alone can tell what to
// wait for, and each would send a few writes at a time. The node can: the next round leaves when the
// last one is settled and as many writes are open again as were during it ([fillDelay]).
//
// A shard that does not answer holds up the others for at most [roundMax] with each batch
// that it begins, and it begins few: its last one goes on filling.
type Rounds struct {
	open atomic.Int64 // writes that are queued or in flight
	want atomic.Int64 // mu.delay.want, so that a write needs no lock

	mu struct {
		sync.Mutex
		next, last *round // the one that fills, and the one in flight; nil: none
		peak       int    // of open, since the last one left
		delay      fillDelay
		timer      *time.Timer
	}
}

// round is the batches that were begun since the one before it left.
type round struct {
	left atomic.Bool // its batches may be sent

	senders   []wait.Wakeup
	unsettled int // batches
	shards    int // of the cluster
	began     time.Time
}

// join adds a new batch to the next round. Its sender is woken when that leaves.
func (r *Rounds) join(sender wait.Wakeup, shards int) *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.next == nil {
		r.mu.next = new(round)
	}
	next := r.mu.next
	next.senders, next.shards = append(next.senders, sender), shards
	next.unsettled++
	return next
}

// added counts a write, which may be the first of its batch.
func (r *Rounds) added(first bool) {
	if r.open.Add(1) == r.want.Load() || first {
		r.advance()
	}
}

// settled notes the end of a batch, before its writers hear of it.
func (r *Rounds) settled(b *batch) {
	r.mu.Lock()
	r.mu.peak = max(r.mu.peak, int(r.open.Add(-int64(b.count)))+b.count)
	b.round.unsettled--
	if last := r.mu.last; last != nil && last.unsettled == 0 {
		r.mu.last = nil
		r.mu.delay.start(r.mu.peak, 2*time.Since(last.began), last.shards)
		r.want.Store(int64(r.mu.peak))
	}
	r.mu.Unlock()
	r.advance()
}

// advance lets the next round leave, now or when it is due.
func (r *Rounds) advance() {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.mu.next
	if next == nil || next.unsettled == 0 { // full batches do not wait for their round
		r.mu.next = nil
		return
	}
	if r.mu.timer != nil {
		r.mu.timer.Stop()
	}
	if in := r.delay(); in > 0 {
		r.mu.timer = time.AfterFunc(in, r.advance)
		return
	}
	r.mu.next, r.mu.last, r.mu.peak = nil, next, 0
	next.began = time.Now()
	next.left.Store(true)
	for _, sender := range next.senders {
		sender.Notify()
	}
}

// delay returns how much longer the next round waits. The caller holds mu.
func (r *Rounds) delay() time.Duration {
	open := int(r.open.Load())
	switch {
	case max(open, r.mu.delay.want) < 2*(r.mu.next.shards-1): // so few writes would hardly share a batch
		return 0
	case r.mu.last != nil:
		return roundMax - time.Since(r.mu.last.began)
	}
	return r.mu.delay.left(open)
}
