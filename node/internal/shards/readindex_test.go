package shards

import (
	"context"
	"errors"
	"sync"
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
