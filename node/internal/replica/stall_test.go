package replica

import (
	"maps"
	"testing"
)

func TestWhatAReplicaDoesAboutAStall(t *testing.T) {
	for name, c := range map[string]struct {
		activity
		want map[remedy]int // after how many timeouts it is first taken
	}{
		"it has everything":           {activity{}, nil},
		"it replays or installs":      {activity{lacks: true, advances: true, overtaken: true}, nil},
		"all take long to split":      {activity{lacks: true, splits: true}, nil},
		"it applies nothing":          {activity{lacks: true}, map[remedy]int{handOver: 5, replaceMyself: 31}},
		"its node is slow":            {activity{lacks: true, slow: true}, map[remedy]int{handOver: 5}},
		"it alone is still splitting": {activity{lacks: true, splits: true, overtaken: true}, map[remedy]int{handOver: 5, endProcess: 600}},
	} {
		s, got := stall{checksIn: func(timeouts int) int { return timeouts }}, map[remedy]int{}
		for check := 1; check <= 1000; check++ {
			if r := s.note(c.activity); r != noRemedy && got[r] == 0 {
				got[r] = check
			}
		}
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestAnyProgressEndsAStall(t *testing.T) {
	s := stall{checksIn: func(timeouts int) int { return timeouts }}
	for check := 1; check <= 1000; check++ {
		if r := s.note(activity{lacks: true, advances: check%stalledLeaderTimeouts == 0}); r != noRemedy {
			t.Fatalf("remedy %d at check %d", r, check)
		}
	}
}
