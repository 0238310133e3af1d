package drive

import (
	"context"
	"math"
	"sync/atomic"
	"time"
)

// stopCheck is how long a worker that waits for its turn may overlook that it is to stop.
const stopCheck = 100 * time.Millisecond

// Pace tells workers when their next request is due, until the time is over, the requests
// are, or they are told to stop. Its methods may be called by any of them.
//
// In a closed loop a worker's next request is due at once. In an open loop requests are due at
// fixed instants, whatever becomes of the ones before: request i at i/rate seconds. Any worker
// that is free takes the next one, and its latency counts from the instant it was due. So a
// stall is felt by every request that falls due in it, as it would be by clients that know
// nothing of each other (G. Tene calls the opposite coordinated omission). The schedule is
// arithmetic: however far the workers fall behind, it takes no memory.
type Pace struct {
	began, until time.Time
	rate         float64 // requests/s of all workers; 0: a closed loop
	Most         uint64  // requests; 0: any number
	taken        atomic.Uint64
	stopped      atomic.Int64 // nanoseconds after the beginning; 0: not
}

// NewPace begins now, with so many requests a second, or in a closed loop if that is 0.
func NewPace(rate float64, long time.Duration) *Pace {
	now := time.Now()
	return &Pace{began: now, until: now.Add(long), rate: rate}
}

// Stop has next return no other request.
func (p *Pace) Stop() { p.stopped.CompareAndSwap(0, max(1, int64(time.Since(p.began)))) }

// IsStopped reports whether [Pace.Stop] was called.
func (p *Pace) IsStopped() bool { return p.stopped.Load() != 0 }

// next waits until a request is due and returns since when it is. It returns false when there
// is to be no other.
func (p *Pace) next() (due time.Time, more bool) {
	number := p.taken.Add(1) - 1
	if p.Most > 0 && number >= p.Most {
		return due, false
	}
	if p.rate > 0 {
		due = p.due(number)
		p.Rest(due)
	}
	now := time.Now()
	if p.rate == 0 {
		due = now
	}
	return due, now.Before(p.until) && p.stopped.Load() == 0
}

// Rest sleeps until an instant, or until there is to be no other request.
func (p *Pace) Rest(until time.Time) {
	if p.until.Before(until) {
		until = p.until
	}
	for wait := time.Until(until); wait > 0 && p.stopped.Load() == 0; wait = time.Until(until) {
		time.Sleep(min(wait, stopCheck))
	}
}

// due is the instant of a request of an open loop.
func (p *Pace) due(number uint64) time.Time {
	return p.began.Add(time.Duration(float64(number) / p.rate * float64(time.Second)))
}

// scheduled is how many requests of an open loop were due in all; 0 in a closed loop.
func (p *Pace) scheduled() uint64 {
	until := p.until
	if stopped := p.stopped.Load(); stopped > 0 {
		until = p.began.Add(min(time.Duration(stopped), until.Sub(p.began)))
	}
	n := uint64(math.Ceil(until.Sub(p.began).Seconds() * p.rate))
	// The sum above and the instants are rounded each in its own way.
	for n > 0 && !p.due(n-1).Before(until) {
		n--
	}
	return n
}

// Sleep ends early, with an error, when ctx does.
func Sleep(ctx context.Context, long time.Duration) error {
	select {
	case <-time.After(long):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
