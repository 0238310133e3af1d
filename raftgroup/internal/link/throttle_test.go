package link

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadersShareTheRate(t *testing.T) {
	for rate, want := range map[int64]time.Duration{0: 0, 1000: 3*time.Second - throttleBurst} {
		synctest.Test(t, func(t *testing.T) {
			shared, began := &throttle{rate: rate}, time.Now()
			var reading sync.WaitGroup
			for range 3 {
				reading.Go(func() {
					time.Sleep(shared.charge(1000, time.Now()))
				})
			}
			reading.Wait()
			if took := time.Since(began); took != want {
				t.Errorf("3000 bytes at a rate of %d took %v, want %v", rate, took, want)
			}
		})
	}
}
