package shards

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestACrowdSharesItsRoundsAndALoneReadDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip, readers, readsEach = 100 * time.Microsecond, 20, 50
		var begun atomic.Uint64
		rounds := newReadRounds()
		go rounds.run(t.Context(), func(context.Context) (uint64, error) {
			number := begun.Add(1)
			time.Sleep(roundTrip)
			return number, nil
		})
		read := func() time.Duration {
			before, began := begun.Load(), time.Now()
			if number, err := rounds.join(t.Context()); err != nil || number <= before {
				t.Errorf("a read got round %d, and %d had begun before it: %v", number, before, err)
			}
			return time.Since(began)
		}
		var crowd sync.WaitGroup
		for reader := range readers {
			crowd.Go(func() {
				for range readsEach {
					time.Sleep(time.Duration(reader) * 20 * time.Microsecond)
					read()
				}
			})
		}
		crowd.Wait()
		if begun.Load() > 2*readsEach {
			t.Errorf("%d rounds for %d reads of each reader", begun.Load(), readsEach)
		}
		if took := read(); took > roundTrip+fillDelay {
			t.Errorf("the first read after the crowd took %v", took)
		}
		if took := read(); took != roundTrip {
			t.Errorf("a lone read took %v", took)
		}
	})
}
