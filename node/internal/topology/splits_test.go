package topology

import (
	"testing"
	"testing/synctest"
	"time"
	"unicode"
)

func TestSpreadingWaitsForFurtherChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay spreadDelay
		for i, step := range []struct {
			after time.Duration
			nodes string // a letter for each; a capital if it answers
			over  bool
		}{
			{0, "ABC", false}, // a node that starts does not know when the last one came
			{spreadAfterJoin, "ABC", true},
			{time.Hour, "ABCD", false},
			{spreadAfterJoin - time.Second, "ABCDe", false},
			{spreadAfterJoin - time.Second, "ABCDe", false},
			{time.Second, "ABCDe", true},
			{time.Hour, "BCDe", false},
			{time.Second, "BCDE", false}, // a first answer does not shorten the wait
			{spreadAfterLeave - 2*time.Second, "bCDE", false},
			{time.Second, "BCDE", true}, // and a return does not begin another
			{time.Hour, "BCDEf", false},
			{time.Minute, "BCDEF", false}, // it was started long after its join
			{spreadAfterJoin, "BCDEF", true},
		} {
			answers := map[string]bool{}
			for _, node := range step.nodes {
				answers[string(unicode.ToLower(node))] = unicode.IsUpper(node)
			}
			if time.Sleep(step.after); delay.isOver(answers) != step.over {
				t.Errorf("step %d: %+v", i, step)
			}
		}
	})
}
