package link

import (
	"sync"
	"time"
)

// throttle bounds the combined rate of several readers.
type throttle struct {
	rate int64 // bytes per second; 0: no bound

	mu   sync.Mutex
	paid time.Time // when the rate allows for all that was read so far
}

// throttleBurst is how much unused time may be made up for later. Pauses take longer than requested.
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
