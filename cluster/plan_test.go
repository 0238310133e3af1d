package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/internal/testenv"
)

// simulation is a cluster whose moves take some rounds.
type simulation struct {
	*State
	t      *testing.T
	load   Load
	random *rand.Rand
	named  int // nodes so far
}

// simulate begins with nodes that take the zones in turn, and three replicas of each shard.
func simulate(t *testing.T, nodes, shards int, zones ...string) *simulation {
	s := &simulation{
		State: &State{Birth: &Birth{Shards: shards}, Settings: Settings{Growth: Growth{Replicas: 3}}, Nodes: map[string]Node{}},
		t:     t, load: Load{Free: map[string]int64{}, Bytes: map[int]int64{}}, random: rand.New(rand.NewPCG(1, uint64(nodes))),
	}
	var founders []Node
	for i := range nodes {
		founders = append(founders, s.Nodes[s.add(zones[i%len(zones)])])
	}
	for _, voters := range FirstVoters(founders, shards, 3) {
		s.Shards = append(s.Shards, Shard{Voters: voters})
	}
	return s
}

func (s *simulation) add(zone string) string {
	s.named++
	id := fmt.Sprintf("n%04d", s.named)
	s.Nodes[id], s.load.Free[id] = Node{ID: id, Zone: zone, State: Member}, 100
	return id
}

func (s *simulation) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *simulation) lose(id string) {
	s.must(s.markSilent(id, true))
	delete(s.load.Free, id)
}

func (s *simulation) replicas() map[string]int {
	held := map[string]int{}
	for id := range s.load.Free {
		held[id] = 0
	}
	for _, shard := range s.Shards {
		for _, id := range shard.Voters {
			held[id]++
		}
	}
	return held
}

// run carries out all that is planned, and counts the replicas that were copied.
func (s *simulation) run() (copies int) {
	s.t.Helper()
	for range 1000 {
		moves := Plan(s.State, s.load)
		for _, m := range moves {
			if was := s.Shards[m.Shard]; was.IsMoving() || len(m.Voters) < min(len(was.Voters), s.Settings.Replicas, len(s.load.Free)) {
				s.t.Fatalf("%+v is to become %+v", was, m)
			}
			s.must(s.move(m))
			copies += len(s.Shards[m.Shard].Arriving)
		}
		receiving, moving := map[string]int{}, len(moves) > 0
		for i, shard := range s.Shards {
			for _, id := range shard.Arriving {
				if receiving[id]++; receiving[id] > 1 {
					s.t.Fatalf("%s receives two replicas at once", id)
				}
			}
			if moving = moving || shard.IsMoving(); shard.IsMoving() && s.random.IntN(10) > 0 {
				s.must(s.settle(Settled{Shard: i, Revision: shard.Revision}))
			}
		}
		if !moving {
			return copies
		}
	}
	s.t.Fatal("the moves do not end")
	return 0
}

// fewestCopies is what the nodes lack of an even number of replicas each, if the fullest ones keep what does not divide.
func (s *simulation) fewestCopies() (copies int) {
	held := s.replicas()
	maps.DeleteFunc(held, func(id string, _ int) bool { return s.Nodes[id].Silent })
	for i, have := range slices.Sorted(maps.Values(held)) {
		copies += max((3*len(s.Shards)+i)/len(held)-have, 0)
	}
	return copies
}

func (s *simulation) wantEven() {
	s.t.Helper()
	if held := slices.Collect(maps.Values(s.replicas())); len(held) != len(s.load.Free) || slices.Max(held) > slices.Min(held)+1 {
		s.t.Fatalf("%d of %d nodes have %d to %d replicas", len(held), len(s.load.Free), slices.Min(held), slices.Max(held))
	}
}

func (s *simulation) wantThreeZones() {
	s.t.Helper()
	for i, shard := range s.Shards {
		zones := map[string]bool{}
		for _, id := range shard.Voters {
			zones[s.Nodes[id].Zone] = true
		}
		if len(zones) != 3 || len(shard.Voters) != 3 {
			s.t.Fatalf("shard %d is on %v, in zones %v", i, shard.Voters, zones)
		}
	}
}

func TestAThousandNodesComeAndGo(t *testing.T) {
	testenv.Sequential(t)
	nodes := 1000
	if testenv.Short(t) {
		nodes = 200
	}
	for _, zones := range [][]string{{"a", "b", "c"}, {"a", "b", "c", "d", "e"}} {
		s := simulate(t, nodes, 10*nodes, zones...)
		copies, fewest := 0, 0
		for range 5 {
			for range s.random.IntN(20) {
				up := slices.Sorted(maps.Keys(s.load.Free))
				id := up[s.random.IntN(len(up))]
				losesMajority := func(shard Shard) bool {
					return shard.IsOn(id) && slices.ContainsFunc(shard.Voters, func(v string) bool { return s.Nodes[v].Silent })
				}
				if !slices.ContainsFunc(s.Shards, losesMajority) {
					s.lose(id)
				}
			}
			for range s.random.IntN(20) {
				s.add(zones[s.random.IntN(len(zones))])
			}
			if len(zones) == 3 { // each has a replica of every shard, so nodes can be even only if the zones are
				sizes := map[string]int{}
				for id := range s.load.Free {
					sizes[s.Nodes[id].Zone]++
				}
				for _, zone := range zones {
					for range max(sizes["a"], sizes["b"], sizes["c"]) - sizes[zone] {
						s.add(zone)
					}
				}
			}
			fewest += s.fewestCopies()
			copies += s.run()
			s.wantEven()
			s.wantThreeZones()
		}
		if t.Logf("%d zones: %d copies, at least %d are needed", len(zones), copies, fewest); copies*10 > fewest*11 {
			t.Error("that is more than 1.1 times as many")
		}
	}
}

func TestSmallClustersGrowAndShrink(t *testing.T) {
	for shards := 1; shards <= 16; shards++ {
		s := simulate(t, 1, shards, "")
		for range 8 {
			s.add("")
			s.run()
			s.wantEven()
		}
		leads := map[string]int{}
		for _, shard := range s.Shards {
			if leads[shard.Voters[0]]++; leads[shard.Voters[0]] > shards/9+2 || len(shard.Voters) != 3 {
				t.Fatalf("nine nodes: %+v", s.Shards)
			}
		}
		for _, id := range s.NodeIDs()[:8] {
			s.must(s.mark(id, Leaving))
			delete(s.load.Free, id)
			s.run()
			s.must(s.removeNode(id))
			s.wantEven()
		}
	}
}

func TestZonesComeBeforeBalance(t *testing.T) {
	s := simulate(t, 6, 8, "a", "b")
	s.add("c")
	s.run()
	s.wantThreeZones()
}

func TestASilentNodeKeepsWhatNobodyHasRoomFor(t *testing.T) {
	s := simulate(t, 3, 2, "")
	s.load.Bytes[0] = 101
	s.lose("n0001")
	if s.add(""); s.run() != 1 || !s.Shards[0].StaysOn("n0001") || s.Shards[1].IsOn("n0001") {
		t.Errorf("%+v", s.Shards)
	}
}

func TestAMoveToASilentNodeIsTakenBack(t *testing.T) {
	s := simulate(t, 3, 2, "")
	lost := s.add("")
	first := Plan(s.State, s.load)[0]
	s.must(s.move(first))
	stale := Settled{Shard: first.Shard, Revision: s.Shards[first.Shard].Revision}
	s.lose(lost)
	s.Revision++
	s.must(s.move(Plan(s.State, s.load)[0]))
	if got := s.Shards[first.Shard]; len(got.Voters) != 3 || !slices.Equal(got.Departing, []string{lost}) || s.settle(stale) == nil {
		t.Errorf("%+v", got)
	}
}

func TestASplitPinsParentAndChild(t *testing.T) {
	s := simulate(t, 3, 1, "")
	for i, parent := range []int{0, 0, 1, 0, 1, 2, 3} {
		split := Split{s.Widest(), i + 1}
		s.must(s.split(split))
		if split.Parent != parent || s.split(Split{parent, i + 2}) == nil || s.move(Move{parent, []string{"n0001"}}) == nil {
			t.Fatalf("%+v, want parent %d and no other change meanwhile", split, parent)
		}
		s.must(s.settle(Settled{Shard: split.Child, Revision: s.Shards[split.Child].Revision}))
		if s.split(split) == nil {
			t.Fatal("a repeated split was taken")
		}
	}
}

// It may have lost its vote to heal, and the move would wait for that.
func TestAMoveDoesNotWaitForASilentVoter(t *testing.T) {
	s := simulate(t, 3, 1, "")
	s.must(s.move(Move{0, []string{"n0001", "n0003", s.add("")}}))
	s.lose("n0003")
	if moves := Plan(s.State, s.load); len(moves) != 1 || !slices.Equal(moves[0].Voters, []string{"n0001", "n0004", "n0002"}) {
		t.Errorf("%+v", moves)
	}
}

func TestAShardWithoutALeaderHoldsUpNoOther(t *testing.T) {
	s := simulate(t, 3, 2, "")
	s.must(s.move(Move{0, []string{"n0001", "n0002", s.add("")}}))
	s.load.Leaderless = map[int]bool{0: true}
	s.lose("n0002")
	if moves := Plan(s.State, s.load); len(moves) != 1 || moves[0].Shard != 1 {
		t.Errorf("%+v", moves)
	}
}

func TestLeavingWithoutRoom(t *testing.T) {
	s := simulate(t, 3, 2, "")
	s.load.Bytes = map[int]int64{0: 60, 1: 60}
	if _, stranded := Stranded(s.State, s.load, "n0001"); stranded {
		t.Error("two nodes need no third replica")
	}
	spare := s.add("")
	if shard, stranded := Stranded(s.State, s.load, "n0001"); !stranded || shard != 1 {
		t.Error("the fourth node has room for one shard only")
	}
	s.load.Free[spare] = 0
	s.lose("n0001")
	s.must(s.mark("n0001", Leaving))
	for _, m := range Plan(s.State, s.load) {
		s.must(s.move(m))
	}
	s.run()
	s.must(s.removeNode("n0001"))
}
