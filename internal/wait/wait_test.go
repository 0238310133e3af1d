package wait

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWakeupKeepsOneNotification(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWakeup()
		w.Notify()
		w.Notify()
		w.Await(nil, 0) // it would block without one
		began := time.Now()
		if w.Await(nil, time.Second); time.Since(began) != time.Second {
			t.Error("two notifications were kept")
		}
	})
}

func TestAPauseEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if Pause(ctx, time.Hour); time.Since(began) != time.Second {
			t.Errorf("it took %v", time.Since(began))
		}
	})
}

// Goroutines take turns, so a single lost notification would leave all of them waiting.
func TestASignalLosesNoChange(t *testing.T) {
	const players, turns = 4, 5000
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var changed Signal
	var turn atomic.Int64
	var playing sync.WaitGroup
	for player := range int64(players) {
		playing.Go(func() {
			for range turns {
				if !changed.Until(ctx, func() bool { return turn.Load()%players == player }) {
					t.Errorf("player %d missed turn %d", player, turn.Load())
					return
				}
				turn.Add(1)
				changed.Notify()
			}
		})
	}
	playing.Wait()
}

func TestUntilLooksOnlyAfterNotifications(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var changed Signal
		time.AfterFunc(time.Minute, changed.Notify)
		looks := 0
		if held := changed.Until(ctx, func() bool { looks++; return false }); held || looks != 2 {
			t.Errorf("it returned %v after %d looks, want false after 2", held, looks)
		}
	})
}
