package wait

import "time"

// Wakeup wakes one goroutine when there is work for it. It keeps one notification until that goroutine waits: further
// notifications are merged into it.
type Wakeup chan struct{}

// NewWakeup returns a Wakeup without a notification.
func NewWakeup() Wakeup { return make(Wakeup, 1) }

// Notify wakes the goroutine, or keeps the notification until it waits. It never blocks.
func (w Wakeup) Notify() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// Await waits for a notification or until end is closed, and at most for d unless that is 0.
func (w Wakeup) Await(end <-chan struct{}, d time.Duration) {
	var due <-chan time.Time // nil: never
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		due = timer.C
	}
	select {
	case <-w:
	case <-due:
	case <-end:
	}
}
