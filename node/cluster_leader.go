package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"headcount/cluster"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/raftgroup"
)

// leadCluster does what only the cluster group's leader does, until ctx ends.
func (n *Node) leadCluster(ctx context.Context) {
	if n.group.Barrier(ctx) != nil {
		return
	}
	var replacing sync.WaitGroup
	defer replacing.Wait()
	replacing.Go(func() { n.finishReplacements(ctx) })
	servers := n.newReconciler(n.group, n.logger.With("group", "cluster"))
	heard := make(map[string]time.Time)
	wait.Every(ctx, reconcileEvery, func() {
		state := n.document.Applied()
		if state.Birth == nil {
			return // bootstrap is creating it
		}
		if want := n.wantedSettings(state.FileSettings()); want != state.FileSettings() {
			n.try(ctx, cluster.Command{Settings: &want}, "settings replicated", "settings", want)
		}
		if n.isPlaced() {
			n.place(ctx, heard)
		} else {
			n.advanceNodes(ctx, state)
		}
		servers.want = n.clusterVoters()
		servers.reconcile(ctx)
	})
}

// try proposes a command, and logs a failure: the next round tries again.
func (n *Node) try(ctx context.Context, c cluster.Command, what, key string, value any) {
	if err := n.command(ctx, c); err != nil {
		n.logger.Warn("not yet: "+what, key, value, "err", err)
		return
	}
	n.logger.Info(what, key, value)
}

// advanceNode makes a joining node a member once it has its shards and votes, and removes a leaving one once it
// has none. If that is this node, reconcile hands the leadership over, and the next leader removes it.
func (n *Node) advanceNode(ctx context.Context, node cluster.Node, hasAll, hasNone bool) {
	switch id := node.ID; {
	case node.State == cluster.Joining && hasAll && slices.Contains(n.group.Voters(), id):
		failpoint.Reach(failpoint.JoinFilled, n.group.Name())
		n.try(ctx, cluster.Command{MarkMember: id}, "node is a member", "member", id)
	case node.State == cluster.Leaving && hasNone && id != n.options.Self.ID:
		n.try(ctx, cluster.Command{RemoveNode: id}, "node has left", "left", id)
	}
}

// advanceNodes does that in a cluster without a placement, by what the shards' leaders report.
func (n *Node) advanceNodes(ctx context.Context, state *cluster.State) {
	for id, node := range state.Nodes {
		if node.State == cluster.Member {
			continue
		}
		if in, sure := n.shardsWith(state, id); sure {
			n.advanceNode(ctx, node, in == state.Birth.Shards, in == 0)
		}
	}
}

// shardsWith counts the shards in whose configuration a node is, by the reports of
// their leaders. sure is false while a leader's report is missing.
func (n *Node) shardsWith(state *cluster.State, id string) (in int, sure bool) {
	for shard := range state.Birth.Shards {
		servers := n.shardServers(state, shard)
		if servers == nil {
			return 0, false
		}
		if slices.Contains(servers, id) {
			in++
		}
	}
	return in, true
}

// shardServers lists the servers of a shard by its leader's report. It returns nil if there is no
// such report, or a change of them is not committed: a removal may then still be undone.
func (n *Node) shardServers(state *cluster.State, shard int) []string {
	name := shardName(uint32(shard))
	var servers []string
	var term uint64
	for _, id := range state.NodeIDs() {
		r, ok := n.peers.ReportOf(id)
		if !ok {
			continue
		}
		if g := r.Groups[name]; g.Role == raftgroup.Leader && g.Term >= term {
			servers, term = nil, g.Term
			if g.Settled {
				servers = g.Servers
			}
		}
	}
	return servers
}

// clusterVoters lists the nodes that shall vote in the cluster group. A leaving node stays until it
// is out of the shards: it needs the cluster's document until then.
func (n *Node) clusterVoters() []string {
	state := n.document.Applied()
	var want []string
	for _, id := range state.NodeIDs() {
		if id == n.options.Self.ID && state.Nodes[id].State == cluster.Leaving {
			continue // hand the leadership over
		}
		want = append(want, id)
	}
	return want
}
