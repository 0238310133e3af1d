package topology

import (
	"testing"

	"headcount/cluster"
)

// threeNodesAnd returns a cluster whose members a, b and c hold its one shard, and further nodes in some state.
func threeNodesAnd(state cluster.NodeState, further ...string) *cluster.State {
	s := &cluster.State{Birth: &cluster.Birth{Shards: 1}, Nodes: map[string]cluster.Node{}, Shards: []cluster.Shard{{Voters: []string{"a", "b", "c"}}}}
	s.Settings.Replicas = 3
	for _, id := range s.Shards[0].Voters {
		s.Nodes[id] = cluster.Node{ID: id, State: cluster.Member}
	}
	for _, id := range further {
		s.Nodes[id] = cluster.Node{ID: id, State: state}
	}
	return s
}

func TestNodesThatJoinTogetherWaitForTheirReplicas(t *testing.T) {
	s := threeNodesAnd(cluster.Joining, "d", "e", "f")
	load := cluster.Load{Free: map[string]int64{"a": 1, "b": 1, "c": 1, "d": 1, "e": 1}}
	if !awaitsJoiner(s, load) {
		t.Error("f does not answer, and is not awaited")
	}
	if load.Free["f"] = 1; awaitsJoiner(s, load) || !hasItsReplicas(s, load, "f") {
		t.Error("all answer and nothing can move, but f has to wait")
	}
	s.Shards = append(s.Shards, cluster.Shard{Voters: []string{"d", "e", "c"}, Arriving: []string{"e"}, Departing: []string{"b"}})
	for id, want := range map[string]bool{"d": true, "e": false, "f": false} {
		if got := hasItsReplicas(s, load, id); got != want {
			t.Errorf("while the second shard moves to e, %s has its replicas: %t", id, got)
		}
	}
	if load.Leaderless = map[int]bool{0: true, 1: true}; !hasItsReplicas(s, load, "f") {
		t.Error("f waits for a move that is stuck")
	}
}
