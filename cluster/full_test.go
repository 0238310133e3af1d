package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"headcount/internal/testenv"
)

// filling is a cluster of equal nodes with the default reserves. Its leader decides as the real one does, and splits
// and moves take no time.
type filling struct {
	*State
	t     *testing.T
	limit int64
	bytes float64 // of all memberships
}

func defaultBudget(limit int64, shards int) int64 {
	return max(limit-max(int64(80+32*shards)<<20, limit/4), limit/4) / 2
}

func defaultCeiling(limit int64, shards int) int64 {
	return max(limit-int64(80+20*shards)<<20, 2*defaultBudget(limit, shards))
}

func (f filling) String() string {
	return fmt.Sprintf("%d nodes of %d MiB with %d shards, at %.3f of the budget", len(f.Nodes), f.limit>>20, len(f.Shards), f.pressure())
}

func (f filling) room() Room {
	r := Room{Load: Load{Free: map[string]int64{}, Bytes: map[int]int64{}}, Limits: map[string]int64{}, Budget: defaultBudget, Ceiling: defaultCeiling}
	for id := range f.Nodes {
		r.Free[id], r.Limits[id] = 0, f.limit
	}
	for number, fraction := range f.userFractions() {
		r.Bytes[number] = int64(fraction * f.bytes)
	}
	r.BudgetOf = func(_ string, shards int) int64 { return defaultBudget(f.limit, shards) }
	r.SetFree(f.State)
	return r
}

// pressure is that of the fullest node.
func (f filling) pressure() (fullest float64) {
	fractions := f.userFractions()
	for id := range f.Nodes {
		held, shards := 0.0, 0
		for number, shard := range f.Shards {
			if shard.IsOn(id) {
				held, shards = held+fractions[number], shards+1
			}
		}
		fullest = max(fullest, held*f.bytes/float64(defaultBudget(f.limit, shards)))
	}
	return fullest
}

func (f filling) settle() {
	for range 1000 {
		r := f.room()
		if moves := Plan(f.State, r.Load); len(moves) > 0 {
			for _, m := range moves {
				f.Shards[m.Shard].Voters = m.Voters
			}
		} else if wanted := r.Spread(f.State); wanted > len(f.Shards) && r.ForShards(f.State, wanted) == nil && r.ForNextOf(f.State, wanted) == nil {
			f.Shards = append(f.Shards, Shard{Voters: f.Shards[f.Widest()].Voters, Parent: f.Widest()})
		} else {
			return
		}
	}
	f.t.Fatalf("%v: the splits and moves do not end", f)
}

// filled returns the cluster after writes have gone on until nothing makes room for more.
func (f filling) filled() filling {
	for f.State = f.clone(); f.pressure() <= 1; f.settle() {
		f.bytes *= 1.005 / f.pressure()
	}
	return f
}

func (f filling) grownTo(nodes int) filling {
	for f.State = f.clone(); len(f.Nodes) < nodes; {
		id := fmt.Sprintf("n%02d", len(f.Nodes)+1)
		f.Nodes[id] = Node{ID: id, State: Member}
	}
	f.settle()
	return f
}

// withNewDisk returns the cluster after a node was removed by force, and has joined again.
func (f filling) withNewDisk(id string) filling {
	f.State = f.clone()
	f.Nodes[id] = Node{ID: id, State: Joining}
	for i, shard := range f.Shards {
		f.Shards[i].Voters = slices.DeleteFunc(slices.Clone(shard.Voters), func(voter string) bool { return voter == id })
	}
	f.settle()
	return f
}

// possible returns a pressure that some placement has, by another method than the planner's: with each number of
// shards, the largest come first, each to the three emptiest nodes.
func (f filling) possible() float64 {
	least := f.pressure()
	for f.State = f.clone(); len(f.Shards) < ShardsMax/2; f.Shards = append(f.Shards, Shard{Parent: f.Widest()}) {
		fractions, held, ids := f.userFractions(), map[string]float64{}, f.NodeIDs()
		for _, fraction := range slices.Backward(slices.Compact(slices.Sorted(slices.Values(fractions)))) {
			for number := range fractions {
				if fractions[number] != fraction {
					continue
				}
				slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(held[a], held[b]) })
				f.Shards[number].Voters = slices.Clone(ids[:3])
				for _, id := range ids[:3] {
					held[id] += fraction
				}
			}
		}
		least = min(least, f.pressure())
	}
	return least
}

// Clusters of every size become full, by way of growing at once or node by node. Then nodes join, or lose their disks.
func TestAFullClusterCanBeHelped(t *testing.T) {
	limits := []int64{256, 4096, 512, 1024, 65536}
	if testenv.Short(t) {
		limits = limits[:2]
	}
	for _, mebibytes := range limits {
		t.Run(fmt.Sprint(mebibytes), func(t *testing.T) {
			t.Parallel()
			first := filling{t: t, limit: mebibytes << 20, bytes: 1 << 20, State: &State{
				Birth: &Birth{Shards: 1}, Settings: Settings{Growth: Growth{Replicas: 3}},
				Nodes:  map[string]Node{"n01": {ID: "n01"}, "n02": {ID: "n02"}, "n03": {ID: "n03"}},
				Shards: []Shard{{Voters: []string{"n01", "n02", "n03"}}},
			}}.filled()
			stepwise := first
			for nodes := 3; nodes <= 12; nodes++ {
				stepwise = stepwise.grownTo(nodes).filled()
				stepwise.wantRemedies("stepwise")
				first.grownTo(nodes).filled().wantRemedies("at once")
			}
		})
	}
}

// wantRemedies wants a join to help whenever any placement would, and never to split in vain.
func (f filling) wantRemedies(grown string) {
	const clearGain = 0.92 // the planner allows for halves that take a few per cent more than the whole
	nodes := len(f.Nodes)
	for _, to := range []int{nodes + 1, nodes + 2, nodes + 3, 2 * nodes} {
		after := f.grownTo(to)
		isFull := after.pressure() > 1
		switch {
		case isFull && (to == 2*nodes || after.possible() < clearGain):
			f.t.Errorf("%v (%s) stay full as %v, although %.3f is possible", f, grown, after, after.possible())
		case isFull && (len(after.Shards) > len(f.Shards) || after.pressure() > f.pressure()):
			f.t.Errorf("%v (%s) are worse off as %v", f, grown, after)
		case isFull != (after.room().ForData(after.State) != nil):
			f.t.Errorf("%v: ForData says %v", after, after.room().ForData(after.State))
		case isFull:
			f.t.Logf("%v (%s) stay full with %d; %.3f is possible", f, grown, to, after.possible())
		}
	}
	for id := range f.Nodes {
		after := f.withNewDisk(id)
		if slices.ContainsFunc(after.Shards, func(s Shard) bool { return len(s.Voters) < 3 }) {
			f.t.Errorf("%v (%s) lack a replica after %s has got a new disk", f, grown, id)
		}
	}
}

// A host is replaced by one with a little less memory.
func TestOnlyALackOfReplicasMayFillANode(t *testing.T) {
	s, r := roomOf("----", 70)
	r.BudgetOf = func(id string, _ int) int64 { return map[bool]int64{false: 72 << 20, true: 68 << 20}[id == "n4"] }
	s.Nodes["n4"] = Node{ID: "n4", State: Joining}
	r.SetFree(s)
	if _, stranded := Stranded(s, r.Load, "n3"); !stranded {
		t.Error("a node may leave although its successor would be full")
	}
	s.Shards[0].Voters = []string{"n1", "n2"}
	delete(r.Free, "n3")
	if r.SetFree(s); len(Plan(s, r.Load)) != 1 {
		t.Error("the shard stays at two replicas")
	}
}
