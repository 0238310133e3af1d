package topology

import (
	"context"
	"slices"
	"sync"
	"time"

	"headcount/cluster"
)

// Nodes come and go in series, and a split is for good. So the shards follow the nodes only after a wait: long enough
// for the next of several joins, or for the old node to leave when one is replaced; and for the next of several leaves.
const (
	spreadAfterJoin  = 10 * time.Second
	spreadAfterLeave = 2 * time.Minute
)

// spreadDelay is the wait between a change of the nodes and the splits that follow it. Every node keeps it, because the
// leader of the cluster group may be the one that leaves.
type spreadDelay struct {
	mu    sync.Mutex
	heard map[string]bool // by node: it has answered at some time
	until time.Time
}

// isOver notes the nodes and whether each answers now, and reports whether there has been no change for long enough.
// A node's first answer counts as a change, because a node that is replaced cannot leave before its successor answers.
func (d *spreadDelay) isOver(answers map[string]bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case len(answers) < len(d.heard):
		d.until = time.Now().Add(spreadAfterLeave)
	case len(answers) > len(d.heard):
		d.until = time.Now().Add(spreadAfterJoin)
	}
	for id, now := range answers {
		if now && !d.heard[id] && time.Until(d.until) < spreadAfterJoin {
			d.until = time.Now().Add(spreadAfterJoin)
		}
		answers[id] = now || d.heard[id]
	}
	d.heard = answers
	return !time.Now().Before(d.until)
}

// noteNodes keeps the [spreadDelay], and reports whether it is over.
func (tp *Topology) noteNodes() (waited bool) {
	answers := make(map[string]bool)
	for id := range tp.Document.Applied().Nodes {
		answers[id] = tp.Peers.Alive(id)
	}
	return tp.delay.isOver(answers)
}

// split begins the next of the splits that an operator has asked for, or that spread the users over the nodes. It
// reports whether any of the latter is still to come. This node leads the cluster group.
func (tp *Topology) split(ctx context.Context) (spreading bool) {
	s := tp.Document.Applied()
	waited, maySpread := tp.noteNodes(), s.Settings.SplitAuto && len(s.Nodes) > s.Settings.Replicas
	if !maySpread && len(s.Shards) >= s.ShardsMin {
		return false
	}
	room, wanted, widest := tp.Shards.Room(), []int{s.ShardsMin}, s.Widest()
	if maySpread {
		spread := room.Spread(s)
		if spreading = spread > len(s.Shards) && room.ForShards(s, spread) == nil; spreading && waited && isAtRest(s, room.Load) {
			wanted = append(wanted, spread)
		}
		spreading = spreading || !waited && awaitsJoiner(s, room.Load)
	}
	isDue := func(shards int) bool { return len(s.Shards) < shards && room.ForNextOf(s, shards) == nil }
	if s.CanSplit(widest) && !room.Leaderless[widest] && slices.ContainsFunc(wanted, isDue) {
		tp.try(ctx, cluster.Command{Split: &cluster.Split{Parent: widest, Child: len(s.Shards)}}, "a shard will be split", "shard", widest)
	}
	return spreading
}

// awaitsJoiner reports whether a joining node has not answered yet. [cluster.Room.Spread] asks for no split until it does.
func awaitsJoiner(s *cluster.State, load cluster.Load) bool {
	for id, node := range s.Nodes {
		if _, answers := load.Free[id]; !answers && node.State == cluster.Joining {
			return true
		}
	}
	return false
}

// isAtRest reports whether no move is under way or due. Splits that spread the users wait for that, as they do in the
// trial that chose them: the moves free the memory for the next split, and both together would slow writes down more.
func isAtRest(s *cluster.State, load cluster.Load) bool {
	return !slices.ContainsFunc(s.Shards, cluster.Shard.IsMoving) && len(cluster.Plan(s, load)) == 0
}
