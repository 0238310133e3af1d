package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"headcount/internal/testenv"
)

func TestSpread(t *testing.T) {
	unlimited := func(_ *State, r *Room) { clear(r.Limits) }
	budget := func(mebibytes int64) func(*State, *Room) {
		return func(_ *State, r *Room) {
			r.Budget = func(int64, int) int64 { return mebibytes << 20 }
			r.Ceiling = func(int64, int) int64 { return 2 * mebibytes << 20 }
		}
	}
	leaves := func(s *State, _ *Room) { s.Nodes["n1"] = Node{ID: "n1", State: Leaving} }
	isDown := func(_ *State, r *Room) { delete(r.Free, "n1") }
	isFifthDown := func(_ *State, r *Room) { delete(r.Free, "n5") }
	limit := func(mebibytes int64) func(*State, *Room) {
		return func(_ *State, r *Room) {
			for id := range r.Limits {
				r.Limits[id] = mebibytes << 20
			}
		}
	}
	type changes = []func(*State, *Room)
	for _, c := range []struct {
		name, zones string
		mebibytes   int64
		changes     changes
		want        int
	}{
		{"three nodes", "---", 100_000, changes{unlimited}, 1},
		{"four", "----", 1000, changes{unlimited}, 4},
		{"five", "-----", 1000, changes{unlimited}, 3},
		{"six", "------", 1000, changes{unlimited}, 2},
		{"seven", "-------", 1000, changes{unlimited}, 3},
		{"eight", "--------", 1000, changes{unlimited}, 8},
		{"nine", "---------", 1000, changes{unlimited}, 8},
		{"twelve", "------------", 1000, changes{unlimited}, 4},
		{"five replicas on five nodes", "-----", 1000, changes{unlimited, func(s *State, _ *Room) { s.Settings.Replicas = 5 }}, 1},
		{"little data", "------", 15, changes{unlimited}, 1},
		{"enough for one split", "----", 20, changes{unlimited}, 2},
		{"three even zones", "abcabc", 1000, changes{unlimited}, 2},
		{"a zone of one node holds all anyway", "abca", 1000, changes{unlimited}, 2},
		{"a node is being replaced", "----", 1000, changes{unlimited, leaves}, 1},
		{"one of five is leaving", "-----", 1000, changes{unlimited, leaves}, 1},
		{"a node is down", "----", 1000, changes{unlimited, isDown}, 1},
		{"a node is down, and memory is short", "-------", 950, changes{budget(1000), func(_ *State, r *Room) { delete(r.Free, "n7") }}, 2},
		{"full memory, and no further node", "---", 1001, changes{budget(1000)}, 1},
		{"full memory, and a fourth", "----", 1001, changes{budget(1000)}, 4},
		{"full memory, and little data", "------", 3, changes{budget(2)}, 2},
		{"five nodes are short of memory with four shards", "-----", 1200, changes{budget(1000)}, 6},
		{"a small gain, with which the data fits", "-----", 170, changes{isFifthDown, limit(450)}, 4},
		{"further shards would fill the memory", "----", 45, nil, 2},
		{"nearly full, with large reserves", "------", 71, nil, 2},
	} {
		s, r := roomOf(c.zones, c.mebibytes)
		for _, change := range c.changes {
			change(s, &r)
		}
		before := fmt.Sprint(s.Shards, r.Load)
		if got := r.Spread(s); got != c.want {
			t.Errorf("%s: %d shards, want %d", c.name, got, c.want)
		} else if err := r.ForShards(s, got); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		if after := fmt.Sprint(s.Shards, r.Load); after != before {
			t.Errorf("%s: %s has become %s", c.name, before, after)
		}
	}
}

// grow does what the cluster group's leader does, for so many rounds or until nothing is left to do. Splits and moves
// end at random moments.
func (s *simulation) grow(rounds int) (done bool) {
	for range rounds {
		room := Room{Load: Load{Free: s.load.Free, Bytes: map[int]int64{}}, Budget: noRoom, Ceiling: noRoom}
		for number, fraction := range s.userFractions() {
			room.Bytes[number] = int64(fraction * (1 << 40))
		}
		wanted := room.Spread(s.State) > len(s.Shards)
		if wanted && s.CanSplit(s.Widest()) && !slices.ContainsFunc(s.Shards, Shard.IsMoving) && len(Plan(s.State, s.load)) == 0 {
			s.must(s.split(Split{s.Widest(), len(s.Shards)}))
		}
		moves := Plan(s.State, s.load)
		for _, m := range moves {
			s.must(s.move(m))
		}
		done = !wanted && len(moves) == 0
		for i, shard := range s.Shards {
			if done = done && !shard.New && !shard.IsMoving(); s.random.IntN(3) == 0 {
				s.must(s.settle(Settled{Shard: i, Revision: shard.Revision}))
			}
		}
		if done {
			return true
		}
	}
	return false
}

// noRoom is the budget and the ceiling of a node without a limit, which count for nothing.
func noRoom(int64, int) int64 { return 0 }

// held returns the fraction of the users that each node holds.
func (s *simulation) held() map[string]float64 {
	held := map[string]float64{}
	for number, fraction := range s.userFractions() {
		for _, id := range s.Shards[number].Voters {
			held[id] += fraction
		}
	}
	return held
}

// Nodes join at any moment, also while the shards still split and move for the last ones.
func TestShardsFollowTheNodes(t *testing.T) {
	testenv.Sequential(t)
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		first, nodes := []int{1, 1, 1, 2, 3}[random.IntN(5)], 4+random.IntN(13)
		s := simulate(t, 3, first, "")
		for s.random = random; len(s.Nodes) < nodes; {
			s.add("")
			s.grow([]int{0, 0, 2, 10, 1000}[random.IntN(5)])
		}
		if !s.grow(1000) {
			t.Fatalf("seed %d: the splits and moves do not end", seed)
		}
		held, even := s.held(), 3/float64(nodes)
		fullest := slices.Max(slices.Collect(maps.Values(held)))
		if len(held) != nodes || fullest > 1.4*even || nodes == 6 && first < 3 && fullest != even || len(s.Shards) > 2*nodes {
			t.Errorf("seed %d: %d nodes have %d shards, from %d, and hold %v", seed, nodes, len(s.Shards), first, held)
		}
	}
}

func TestRelieves(t *testing.T) {
	for _, c := range []struct {
		name   string
		shards int
		n2     Processors
		want   bool
	}{
		{"idle processors", 1, Processors{4, 1.5}, true},
		{"busy ones", 1, Processors{16, 0.9}, false},
		{"a small node", 1, Processors{2, 1.2}, false},
		{"a node that is not heard", 1, Processors{}, false},
		{"room for a fourth shard", 3, Processors{8, 3}, true},
		{"no room for a fifth", 4, Processors{8, 3}, false},
	} {
		s, _ := roomOf(strings.Repeat("-", 4), 0)
		s.Shards = slices.Repeat(s.Shards, c.shards)
		of := map[string]Processors{"n1": {16, 8}, "n2": c.n2, "n3": {16, 8}} // n4 holds nothing, and does not count
		if got := Relieves(s, 0, func(id string) Processors { return of[id] }); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
