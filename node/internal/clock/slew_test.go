package clock

import (
	"testing"
	"time"

	"headcount/internal/testenv"
)

// slew moves the clocks of some nodes at chrony's greatest default rate. It returns the first one's greatest error of the cluster's time.
func (w *clockWorld) slew(by time.Duration, nodes ...*clockNode) (worst time.Duration) {
	step := exchangeEvery / 12 * (by / by.Abs())
	for done := time.Duration(0); done.Abs() < by.Abs(); done += step {
		for _, n := range nodes {
			n.off, n.slewed = n.off+step, n.slewed+step
		}
		w.run(exchangeEvery)
		worst = max(worst, (nodes[0].time(w.now) - w.now).Abs())
	}
	return worst
}

func TestAClockThatIsSlewedRightMovesNothing(t *testing.T) {
	testenv.Sequential(t)
	for _, off := range []time.Duration{-50 * time.Second, -time.Hour, time.Hour} {
		w := newClockWorld(t, 3, 1)
		w.run(time.Minute)
		w.nodes[0].off = off
		w.run(time.Minute)
		if worst := w.slew(-off, w.nodes[0]); worst > time.Second {
			t.Errorf("while a clock that was off by %v was slewed, its node's time was off by %v", off, worst)
		}
		w.wantTime("when all are right again", timeCertain, 0)
	}
}

func TestTwoSlewedClocksDoNotOverruleARightOne(t *testing.T) {
	testenv.Sequential(t)
	w := newClockWorld(t, 3, 1)
	w.run(time.Minute)
	if worst := w.slew(time.Hour, w.nodes[0], w.nodes[1]); worst > 5*time.Second { // they are followed while they are near, and quartz drifts
		t.Errorf("the time was off by %v", worst)
	}
}

func TestAReadingKnowsHowFarGosClockIsFromTheRawOne(t *testing.T) {
	c := newClockWorld(t, 1, 1).nodes[0].clock
	if c.beganRaw == 0 {
		t.Skip("this system has no raw clock")
	}
	c.began = c.began.Add(-time.Hour) // as if Go's clock had been slewed so far
	if r := c.Read(); (r.slewed-time.Hour).Abs() > time.Minute || r.monotonic > time.Minute {
		t.Errorf("%+v, want an hour as slewed", r)
	}
}
