package node

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"headcount/internal/testenv"
	"headcount/node/internal/replica"
)

// slowDown has a replica apply twenty entries a second until the test ends: each waits for a reader. The machine
// must have a segment.
func slowDown(t *testing.T, r *replica.Replica) {
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		for t.Context().Err() == nil {
			r.Machine.Counts(0, func(string, int64) { time.Sleep(50 * time.Millisecond) })
		}
	})
}

func TestALeaderThatReplaysItsLogHandsOver(t *testing.T) {
	testenv.Timed(t)
	c := startPlaced(t, 3, 1)
	n := c.nodes["n1"]
	c.upload(n, "s", 1)
	c.count("n3", "s")
	first, slow := n.shards.Core().Shards[0].Replica.Load(), c.nodes["n3"].shards.Core().Shards[0].Replica.Load()
	slowDown(t, slow)
	for i := 0; first.Machine.Index() < slow.Machine.Index()+400; i++ {
		mustWrite(t, n, put(fmt.Sprint(i), "s", nextWeek))
	}
	replayed := first.Machine.Index()
	eventually(t, "the slow one is elected", func() bool {
		for _, id := range []string{"n1", "n2"} { // whichever leads
			_ = c.nodes[id].shards.Core().Shards[0].Replica.Load().Group.TransferLeadership(t.Context(), "n3")
		}
		return slow.Group.IsLeader()
	}, func() any { return first.Group.Status() })
	eventually(t, "the shard takes a write", func() bool {
		_, _, err := n.Write(put("ann", "s", nextWeek))
		return err == nil
	}, func() any { return first.Group.Status() })
	if slow.Machine.Index() >= replayed {
		t.Error("writes waited until it had applied its whole log")
	}
}
