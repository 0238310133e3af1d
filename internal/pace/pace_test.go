package pace

import (
	"math"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// Work is a sleep here, so the fractions are exact.
func TestWorkYieldsByTheRateOfWrites(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	for _, c := range []struct {
		perSecond, team int
		fraction        float64
	}{
		{0, 1, 1},
		{50, 1, 0.99},
		{1000, 1, 0.8},
		{4000, 1, 0.5},
		{500_000, 1, 0.25},
		{50, 2, 0.99},
		{1000, 2, 0.8},
		{8000, 2, 0.67},
		{500_000, 2, 0.5}, // for both
	} {
		synctest.Test(t, func(t *testing.T) {
			writes = meter{}
			go func() {
				for ; t.Context().Err() == nil; time.Sleep(20 * time.Millisecond) {
					Wrote(c.perSecond / 50)
				}
			}()
			time.Sleep(time.Second)
			team := &Team{Size: c.team}
			p := team.Join()
			fraction := func() float64 {
				began := time.Now()
				for range 1000 {
					time.Sleep(time.Millisecond)
					p.Yield(t.Context())
				}
				return 1 / time.Since(began).Seconds()
			}
			if got := fraction(); math.Abs(got-c.fraction) > 0.02 {
				t.Errorf("%+v: it works %.2f of the time", c, got)
			}
			if othersWait := c.team > 1 && c.perSecond > 4000; c.team > 1 && p.hasTurn != othersWait {
				t.Errorf("%+v: the others wait: %v", c, p.hasTurn)
			}
			if p.Stop(); !team.turn.TryLock() {
				t.Errorf("%+v: it has kept the turn", c)
			}
			t.Cleanup(func() { time.Sleep(time.Second) }) // for the writer to end
		})
	}
}

func TestTheRateForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m meter
		m.add(100_000)
		if time.Sleep(3 * time.Second); m.add(0) > 10 {
			t.Errorf("three seconds after a bulk request: %.0f records/s", m.add(0))
		}
	})
}

func TestHurriedWorkDoesNotRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		writes = meter{}
		Wrote(1_000_000)
		p := New()
		time.Sleep(time.Millisecond)
		began := time.Now()
		if p.Yield(Hurry(t.Context())); time.Since(began) > 0 {
			t.Error("it has rested")
		}
		if p.Yield(t.Context()); time.Since(began) == 0 {
			t.Error("other work has not rested either")
		}
	})
}
