package clock

import (
	"sync/atomic"
	"time"
)

const (
	// AbsentAfter is for how long a process may stand still, or hear no majority of the nodes, before it distrusts what waits
	// in its sockets. A busy machine runs every process far more often.
	AbsentAfter = 5 * time.Second
	// BeatEvery is how often [Presence.Beat] is to be called.
	BeatEvery = 500 * time.Millisecond
	// drainFor is what a process gets, when it runs again, to accept the connections that have waited meanwhile.
	drainFor = time.Second
)

// Presence tracks since when this node has been present: running without a pause, and in contact with a majority. A
// request that was sent before then may have waited indefinitely, in a socket or in its sender's retransmissions, while
// the client continued with another node.
//
// One goroutine calls Beat, and any may call the other methods.
type Presence struct {
	began time.Time    // the other times are after it
	beat  atomic.Int64 // the last; 0: none yet
	since atomic.Int64

	heard, slept time.Duration // when a majority was last heard, 0: never; and what [suspended] returned
}

func newPresence() *Presence { return &Presence{began: time.Now(), slept: suspended()} }

// Beat records that the process is running, and whether it hears a majority of the nodes. If the process was paused for
// longer than [AbsentAfter] since the last call, Beat returns the length of the pause, and otherwise 0.
func (p *Presence) Beat(now time.Time, hears bool) (absence time.Duration) {
	at, last, slept := now.Sub(p.began), time.Duration(p.beat.Load()), suspended()
	if gap := at - last + slept - p.slept; last > 0 && gap > AbsentAfter {
		absence = gap
		p.beginAt(at + drainFor)
	}
	if p.slept = slept; hears {
		p.heard = at
	} else if p.heard > 0 && at-p.heard > AbsentAfter { // its clients may be cut off too
		p.beginAt(at - AbsentAfter)
	}
	p.beat.Store(int64(at)) // last: until then, Vouches sees the gap itself
	return absence
}

func (p *Presence) beginAt(at time.Duration) {
	for old := p.since.Load(); int64(at) > old && !p.since.CompareAndSwap(old, int64(at)); {
		old = p.since.Load()
	}
}

// Vouches reports whether the node has been present without interruption between from and now.
func (p *Presence) Vouches(from, now time.Time) bool {
	last := time.Duration(p.beat.Load())
	return (last == 0 || now.Sub(p.began)-last <= AbsentAfter) && from.Sub(p.began) >= time.Duration(p.since.Load())
}
