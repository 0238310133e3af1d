package shards

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A read learns of everything before it from a round that began after it, and shares that.
func TestReadsShareTheNextRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		rounds := newReadRounds()
		answers := make(chan uint64)
		go rounds.run(ctx, func(context.Context) (uint64, error) {
			if index := <-answers; index > 0 {
				return index, nil
			}
			return 0, errors.New("no leader")
		})
		var reads sync.WaitGroup
		join := func(times int, want uint64) {
			for range times {
				reads.Go(func() {
					if got, err := rounds.join(ctx); err != nil || got != want {
						t.Errorf("index %d, %v, want %d", got, err, want)
					}
				})
			}
			synctest.Wait()
		}
		join(1, 7)
		join(100, 8)
		answers <- 7
		synctest.Wait()
		answers <- 8
		reads.Wait()

		givenUp, giveUp := context.WithTimeout(ctx, time.Second)
		defer giveUp()
		if _, err := rounds.join(givenUp); err == nil {
			t.Error("a read that is given up has an index")
		}
		join(1, 10)
		answers <- 9 // nobody waits for that
		synctest.Wait()
		answers <- 0 // fails: it is asked again
		synctest.Wait()
		answers <- 10
		reads.Wait()
	})
}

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
