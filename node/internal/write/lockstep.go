package write

import (
	"sync/atomic"
	"time"

	"headcount/internal/wait"
)

// roundMax bounds how long a round in flight holds up the next. It is above what one takes at full load.
const roundMax = 100 * time.Millisecond

// round is batches of any shards that leave together.
type round struct {
	left atomic.Bool // its batches may go on

	waiting   []wait.Wakeup
	unsettled int // batches in [Rounds], and the parts of their portions in a [Gate]
	shards    int // of the cluster
	began     time.Time
}

// lockstep has one round in flight while the next one fills. Its owner locks it, and says when a round has ended.
type lockstep struct {
	next, last *round // the one that fills, and the one in flight; nil: none
	delay      fillDelay
	timer      *time.Timer
}

// join returns the next round, which wakes a goroutine when it leaves.
func (l *lockstep) join(w wait.Wakeup, shards int) *round {
	if l.next == nil {
		l.next = new(round)
	}
	l.next.waiting, l.next.shards = append(l.next.waiting, w), shards
	return l.next
}

// hasNext reports whether a round waits to leave. It drops one whose batches have all gone ahead, as full ones do.
func (l *lockstep) hasNext() bool {
	if l.next != nil && l.next.unsettled == 0 {
		l.next = nil
	}
	return l.next != nil
}

// timeLeft returns how much longer the next round waits, if it has filled up to n.
func (l *lockstep) timeLeft(n int) time.Duration {
	if l.last != nil {
		return roundMax - time.Since(l.last.began)
	}
	return l.delay.left(n)
}

// recheckIn has the owner's function called after a time, unless the round leaves before.
func (l *lockstep) recheckIn(d time.Duration, recheck func()) {
	if l.timer == nil {
		l.timer = time.AfterFunc(d, recheck)
	} else {
		l.timer.Reset(d)
	}
}

// leave lets the next round go on.
func (l *lockstep) leave() {
	if l.timer != nil {
		l.timer.Stop()
	}
	l.next, l.last = nil, l.next
	l.last.began = time.Now()
	l.last.left.Store(true)
	for _, w := range l.last.waiting {
		w.Notify()
	}
}
