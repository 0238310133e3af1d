package node

import (
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"
)

func TestWhatAReplicaDoesAboutAStall(t *testing.T) {
	for name, c := range map[string]struct {
		activity
		want map[remedy]int // after how many timeouts it is first taken
	}{
		"it has everything":           {activity{}, nil},
		"it replays or installs":      {activity{lacks: true, advances: true, overtaken: true}, nil},
		"all take long to split":      {activity{lacks: true, splits: true}, nil},
		"it applies nothing":          {activity{lacks: true}, map[remedy]int{resign: 5, replaceMyself: 31}},
		"it alone is still splitting": {activity{lacks: true, splits: true, overtaken: true}, map[remedy]int{resign: 5, endProcess: 600}},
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

// slowDown has a replica apply twenty entries a second until the test ends: each waits for a reader. The machine
// must have a segment.
func slowDown(t *testing.T, r *replica) {
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		for t.Context().Err() == nil {
			r.machine.Counts(0, func(string, int64) { time.Sleep(50 * time.Millisecond) })
		}
	})
}

func TestALeaderThatReplaysItsLogHandsOver(t *testing.T) {
	c := startPlaced(t, 3, 1)
	n := c.nodes["n1"]
	c.upload(n, "s", 1)
	c.count("n3", "s")
	first, slow := n.core.Load().shards[0].replica.Load(), c.nodes["n3"].core.Load().shards[0].replica.Load()
	slowDown(t, slow)
	for i := 0; first.machine.Index() < slow.machine.Index()+400; i++ {
		if _, _, err := n.Write(put(fmt.Sprint(i), "s", nextWeek)); err != nil {
			t.Fatal(err)
		}
	}
	replayed := first.machine.Index()
	eventually(t, "the slow one is elected", func() bool {
		for _, id := range []string{"n1", "n2"} { // whichever leads
			_ = c.nodes[id].core.Load().shards[0].replica.Load().group.TransferLeadership(t.Context(), "n3")
		}
		return slow.group.IsLeader()
	}, func() any { return first.group.Status() })
	eventually(t, "the shard takes a write", func() bool {
		_, _, err := n.Write(put("ann", "s", nextWeek))
		return err == nil
	}, func() any { return first.group.Status() })
	if slow.machine.Index() >= replayed {
		t.Error("writes waited until it had applied its whole log")
	}
}
