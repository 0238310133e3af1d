package metric

import (
	"sync/atomic"
	"time"
)

var epoch = time.Now()

// Stopwatch times one operation after the other, and lets any goroutine see for how long the present one has run. The
// zero value is stopped.
type Stopwatch struct {
	started atomic.Int64 // after epoch; 0: it is stopped
}

// Start begins an operation.
func (s *Stopwatch) Start() { s.started.Store(int64(time.Since(epoch))) }

// Stop ends the operation, and returns how long it has taken.
func (s *Stopwatch) Stop() time.Duration {
	defer s.started.Store(0)
	return s.Elapsed()
}

// Elapsed returns how long the present operation has run, or 0 between operations.
func (s *Stopwatch) Elapsed() time.Duration {
	now, started := time.Since(epoch), time.Duration(s.started.Load())
	if started == 0 {
		return 0
	}
	return max(now-started, 0)
}
