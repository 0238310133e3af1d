package capacity

import (
	"testing"

	"headcount/cluster"
	"headcount/node/internal/shards"
)

func TestANodeExceedsItsBudgetOnlyWhileTheClusterGrows(t *testing.T) {
	gd := &Guard{Env: Env{QueueBytesMax: 8 << 20, OutboxMemoryBytes: 4 << 20}}
	nodeThatIs := func(state cluster.NodeState) map[string]cluster.Node {
		return map[string]cluster.Node{"n4": {State: state}}
	}
	alive := func(id string) bool { return id == "n4" }
	for _, c := range []struct {
		name        string
		document    cluster.State
		limit, want int64 // MiB
	}{
		{"at rest", cluster.State{Nodes: nodeThatIs(cluster.Member), Shards: []cluster.Shard{{}}}, 4096, 0},
		{"a join", cluster.State{Nodes: nodeThatIs(cluster.Joining)}, 4096, 2048 / 8},
		{"a join of a node that has died", cluster.State{Nodes: map[string]cluster.Node{"n5": {State: cluster.Joining}}}, 4096, 0},
		{"a split", cluster.State{Preparing: &cluster.Split{}}, 4096, 2048 / 8},
		{"a move", cluster.State{Shards: []cluster.Shard{{Departing: []string{"n1"}}}}, 4096, 2048 / 8},
		{"only the queues are left to borrow", cluster.State{Preparing: &cluster.Split{}}, 512, 16},
		{"nothing is", cluster.State{Preparing: &cluster.Split{}}, 64, 0},
	} {
		if got := gd.overdraft(&shards.Core{Document: &c.document, Placed: c.document.Shards}, c.limit<<20, 2, alive); got != c.want<<20 {
			t.Errorf("%s: %d MiB, want %d", c.name, got>>20, c.want)
		}
	}
}
