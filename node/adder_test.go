package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
)

// Segments come and go in each shard by themselves, so their positions shift, and at times nearly all are gone.
func TestAdderFollowsSegmentsThatComeAndGo(t *testing.T) {
	n := startForListing(t, 1, 3, 1, 60).nodes["n1"]
	seed := rand.Uint64()
	t.Log("seed", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	held := map[[2]string]bool{}
	for round := range 40 {
		var records []fsm.Record
		for range r.IntN(30) {
			id, title := fmt.Sprint("u", r.IntN(6)), fmt.Sprint("s", round+r.IntN(20))
			records, held[[2]string{id, title}] = append(records, put(id, title, nextWeek)), true
		}
		want := map[string]int64{}
		for m := range held {
			if round%10 == 9 || r.IntN(8) == 0 {
				records = append(records, fsm.Record{Op: fsm.OpDelete, ID: []byte(m[0]), Segment: []byte(m[1])})
				delete(held, m)
			} else {
				want[m[1]]++
			}
		}
		if _, err := n.WriteAll(records, make([]fsm.Status, len(records))); err != nil {
			t.Fatal(err)
		}
		c := n.core.Load()
		for range 2 { // the second time, every position is known
			got, _, err := c.adder.sum(c, nil, n.clock.Now())
			if err != nil || !slices.Equal(sortLargestFirst(got), largestFirst(want)) || len(c.adder.titles) > 2*len(want) {
				t.Fatalf("round %d: %v, %v, with %d titles kept; want %v", round, got, err, len(c.adder.titles), want)
			}
		}
	}
}
