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
			after time.Duration
			nodes int
			over  bool
		}{
			{0, 3, false}, // a new leader does not know when the last node came
			{spreadAfterJoin, 3, true},
			{time.Hour, 4, false},
			{spreadAfterJoin - time.Second, 5, false},
			{spreadAfterJoin - time.Second, 5, false},
			{time.Second, 5, true},
			{time.Hour, 4, false},
			{spreadAfterLeave - time.Second, 4, false},
			{time.Second, 4, true},
		} {
			if time.Sleep(step.after); delay.isOver(step.nodes) != step.over {
				t.Errorf("step %d: %+v", i, step)
			}
		}
	})
}
