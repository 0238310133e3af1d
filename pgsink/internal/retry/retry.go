// Package retry provides a circuit breaker, which decides when to retry optional work.
package retry

import (
	"sync"
	"time"

	"github.com/cenkalti/backoff/v5"
)

const (
	breakerPauseMin = 10 * time.Second
	breakerPauseMax = 10 * time.Minute
)

// Breaker is a circuit breaker for optional work. After a failure there is a pause, which doubles with each consecutive
// failure. Its methods may be called from any goroutine.
type Breaker struct {
	mu     sync.Mutex
	due    time.Time
	pauses *backoff.ExponentialBackOff // nil until the first of consecutive failures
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
	if b.pauses == nil {
		b.pauses = &backoff.ExponentialBackOff{InitialInterval: breakerPauseMin, MaxInterval: breakerPauseMax, Multiplier: 2}
	}
	b.due = time.Now().Add(b.pauses.NextBackOff())
}

// Succeeded makes the next pause the shortest.
func (b *Breaker) Succeeded() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pauses = nil
}
