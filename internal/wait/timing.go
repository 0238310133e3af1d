// Package wait lets a goroutine wait for a time ([Pause], [Every]), for work ([Wakeup], [Workers]), or for a change ([Signal]). A
// context or a channel cancels each of these waits.
package wait

import (
	"context"
	"time"
)

// Pause waits for d, or until ctx ends.
func Pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// Every calls f at once, and then at every multiple of the interval until ctx ends.
func Every(ctx context.Context, interval time.Duration, f func()) {
	for ctx.Err() == nil {
		f()
		Pause(ctx, UntilNext(interval))
	}
}

var processBegan = time.Now()

// UntilNext returns the time until the next multiple of an interval. Goroutines that sleep for this time wake together, so
// the process wakes only once for all of them.
func UntilNext(interval time.Duration) time.Duration {
	return interval - time.Since(processBegan)%interval
}
