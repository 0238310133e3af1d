package members

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSpreadingWaitsForFurtherChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay spreadDelay
		for i, step := range []struct {
			after        time.Duration
			nodes, alive int
			over         bool
		}{
			{0, 3, 3, false}, // a node that starts does not know when the last one came
			{spreadAfterJoin, 3, 3, true},
			{time.Hour, 4, 4, false},
			{spreadAfterJoin - time.Second, 5, 5, false},
			{spreadAfterJoin - time.Second, 5, 5, false},
			{time.Second, 5, 5, true},
			{time.Hour, 4, 3, false},
			{time.Second, 4, 4, false}, // one that comes back does not shorten the wait
			{spreadAfterLeave - 2*time.Second, 4, 4, false},
			{time.Second, 4, 4, true},
			{time.Hour, 5, 4, false},
			{time.Minute, 5, 5, false}, // it was started long after its join
			{spreadAfterJoin, 5, 5, true},
		} {
			if time.Sleep(step.after); delay.isOver(step.nodes, step.alive) != step.over {
				t.Errorf("step %d: %+v", i, step)
			}
		}
	})
}
