//go:build linux

package workload

import (
	"sync/atomic"
	"testing"
	"time"
)

// WatchStalls measures how long this machine lets nobody run, which no node can help: longest is
// the longest time since the call, until the test ends.
func WatchStalls(t testing.TB) (longest func() time.Duration) {
	const every = 50 * time.Millisecond
	var most atomic.Int64
	go func() {
		ticks := time.NewTicker(every)
		defer ticks.Stop()
		for last := time.Now(); ; {
			select {
			case <-ticks.C:
			case <-t.Context().Done():
				return
			}
			now := time.Now()
			most.Store(max(most.Load(), int64(now.Sub(last)-every)))
			last = now
		}
	}()
	return func() time.Duration {
		time.Sleep(2 * every) // so that a stall that has just ended is seen
		return time.Duration(most.Load())
	}
}
