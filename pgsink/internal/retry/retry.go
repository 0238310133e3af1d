// Package retry provides a backoff and a circuit breaker, which decide when to retry failed work.
package retry

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"headcount/internal/wait"
)

// Backoff is the wait after a failure. It doubles with each failure, up to Max. A random part of up to half of it is left out,
// so that nodes do not retry in step.
type Backoff struct {
	Min, Max time.Duration
	next     time.Duration
}

// Reset notes a success, so that the next wait is the shortest.
func (b *Backoff) Reset() { b.next = 0 }

// Wait sleeps for the current backoff, and doubles it. It returns early when ctx ends.
func (b *Backoff) Wait(ctx context.Context) {
	b.next = min(max(b.next, b.Min), b.Max)
	wait.Pause(ctx, b.next/2+rand.N(b.next/2+1))
	b.next *= 2
}

const (
	breakerPauseMin = 10 * time.Second
	breakerPauseMax = 10 * time.Minute
)

// Breaker is a circuit breaker for optional work. After a failure there is a pause, which doubles with each consecutive
// failure. Its methods may be called from any goroutine.
type Breaker struct {
	mu    sync.Mutex
	due   time.Time
	pause time.Duration
}

// Allows reports whether the pause is over.
func (b *Breaker) Allows() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !time.Now().Before(b.due)
}

// Failed begins a pause.
func (b *Breaker) Failed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Now().Before(b.due) { // attempts that ran at once fail together
		return
	}
	b.pause = min(max(2*b.pause, breakerPauseMin), breakerPauseMax)
	b.due = time.Now().Add(b.pause)
}

// Succeeded makes the next pause the shortest.
func (b *Breaker) Succeeded() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pause = 0
}
