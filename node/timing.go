package node

import (
	"context"
	"time"
)

// pause waits for d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// every calls f at once and then at every interval until ctx ends.
func every(ctx context.Context, interval time.Duration, f func()) {
	for ctx.Err() == nil {
		f()
		pause(ctx, untilNext(interval))
	}
}

var processBegan = time.Now()

// untilNext returns the time until the next multiple of an interval. What waits for that wakes the process once,
// however many shards do it.
func untilNext(interval time.Duration) time.Duration {
	return interval - time.Since(processBegan)%interval
}
