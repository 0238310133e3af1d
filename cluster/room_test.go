package cluster

import (
	"fmt"
	"strings"
	"testing"
)

// roomOf returns a node for each letter of zones, '-' for none, with a limit of 256 MiB. The first three hold one shard.
func roomOf(zones string, mebibytes int64) (*State, Room) {
	s := &State{
		Birth: &Birth{Shards: 1}, Settings: Settings{Growth: Growth{Replicas: 3}},
		Nodes: map[string]Node{}, Shards: []Shard{{Voters: []string{"n1", "n2", "n3"}}},
	}
	r := Room{
		Load: Load{Free: map[string]int64{}, Bytes: map[int]int64{0: mebibytes << 20}}, Limits: map[string]int64{},
		Budget:  func(limit int64, shards int) int64 { return max(limit-int64(80+32*shards)<<20, limit/4) / 2 }, // 72, 56, 40, 32 MiB
		Ceiling: func(limit int64, shards int) int64 { return max(limit-int64(80+20*shards)<<20, limit/4) },
	}
	for i, zone := range zones {
		id := fmt.Sprint("n", i+1)
		s.Nodes[id], r.Free[id], r.Limits[id] = Node{ID: id, State: Member, Zone: strings.Trim(string(zone), "-")}, 0, 256<<20
	}
	return s, r
}

func TestRoomForShards(t *testing.T) {
	for _, c := range []struct {
		name, zones string
		mebibytes   int64
		shards      int
		change      func(*State, *Room)
		refusal     string
	}{
		{"moves make room for later splits", "------", 35, 8, nil, ""},
		{"one node is a whole zone", "abcab", 35, 8, nil, "n3 would hold 8 of 8 shards"},
		{"the other nodes are down", "------", 35, 8, func(_ *State, r *Room) { clear(r.Free) }, "8 of 8 shards"},
		{"equal nodes", "---", 35, 2, nil, ""},
		{"one node is smaller", "---", 35, 2, func(_ *State, r *Room) { r.Limits["n2"] = 200 << 20 }, "node n2"},
		{"each half has every segment", "---", 35, 2, func(_ *State, r *Room) { r.Segments = 5000 }, "2 of 2 shards"},
		{"no limits", "---", 5000, 64, func(_ *State, r *Room) { clear(r.Limits) }, ""},
		{"the moves that follow count", "------", 72, 2, nil, ""},
		{"the shard need not fit twice", "------", 90, 2, nil, ""},
		{"the further shard must fit", "------", 135, 2, nil, "while shard 0 splits"},
		{"nowhere to move", "---", 60, 2, nil, "2 of 2 shards"},
		{"new nodes relieve full memory", "------", 73, 2, nil, ""},
		{"nothing relieves full memory", "---", 73, 2, nil, "2 of 2 shards"},
		{"nothing is to split", "---", 90, 1, nil, ""},
		{"a shard of unknown size", "---", 25, 3, func(s *State, _ *Room) { s.Shards = append(s.Shards, s.Shards[0]) }, "3 of 3 shards"},
	} {
		s, r := roomOf(c.zones, c.mebibytes)
		if c.change != nil {
			c.change(s, &r)
		}
		before := fmt.Sprint(s.Shards, r.Load)
		if err := r.ForShards(s, c.shards); (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: %v, want %q", c.name, err, c.refusal)
		}
		if after := fmt.Sprint(s.Shards, r.Load); after != before {
			t.Errorf("%s: %s has become %s", c.name, before, after)
		}
	}
}

func TestASplitWaitsForTheMovesThatMakeRoom(t *testing.T) {
	s, r := roomOf("------", 25)
	s.Shards = append(s.Shards, Shard{Voters: []string{"n4", "n5", "n6"}, Arriving: []string{"n6"}, Departing: []string{"n3"}})
	r.Ceiling = func(int64, int) int64 { return 45 << 20 } // n3 holds 50 MiB until the move is over
	if later, now := r.ForShards(s, 4), r.ForNextOf(s, 4); later != nil || now == nil {
		t.Errorf("after the move: %v; during it: %v", later, now)
	}
}

func TestFullMemoryMayNeedSeveralSplits(t *testing.T) {
	s, r := roomOf("----", 3073)
	r.Budget = func(int64, int) int64 { return 3072 << 20 }
	r.Ceiling = func(int64, int) int64 { return 8000 << 20 }
	if one, several := r.ForSplit(s, 0), r.ForNextOf(s, 4); one == nil || several != nil {
		t.Errorf("one split: %v; the first of three: %v", one, several)
	}
}
