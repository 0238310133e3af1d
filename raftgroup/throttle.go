package raftgroup

import (
	"sync"
	"time"
)

// throttle bounds what several readers get together.
type throttle struct {
	rate int64 // bytes per second; 0: any

	mu   sync.Mutex
	paid time.Time // when all that was read so far is due
}

// throttleBurst is how much of the time that was not used may be made up for: pauses take longer than asked.
const throttleBurst = 20 * time.Millisecond

// charge returns how long to pause after so many bytes.
func (t *throttle) charge(bytes int, now time.Time) time.Duration {
	if t.rate == 0 {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	wait := max(t.paid.Sub(now), -throttleBurst) + time.Duration(int64(bytes)*int64(time.Second)/t.rate)
	t.paid = now.Add(wait)
	return wait
}
