package peers

import (
	"testing"
	"time"
)

func TestOnlyAReplicaThatAdvancesHasCaughtUp(t *testing.T) {
	const changed, committed = 90, 100
	for name, test := range map[string]struct {
		before, applied uint64
		ago             time.Duration
		want            bool
	}{
		"it has everything":               {100, 100, 0, true},
		"it keeps up with writes":         {80, 95, 0, true},
		"it is stuck close to the end":    {95, 95, 0, false},
		"it lacks the last configuration": {80, 89, 0, false},
		"it has fallen silent":            {100, 100, followsFor, false},
	} {
		var p Peers
		p.mu.reports = map[string]heardReport{"n2": {
			Report: Report{Groups: map[string]GroupReport{"g": {Applied: test.applied}}}, before: map[string]GroupReport{"g": {Applied: test.before}},
			at: time.Now().Add(-test.ago), commits: map[string]uint64{"g": committed},
		}}
		if got := p.Follows("n2", "g", changed); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
