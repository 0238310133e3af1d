package topology

import (
	"context"
	"slices"
	"sync"
	"time"

	"headcount/cluster"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/node/internal/groups"
	"headcount/node/internal/reconcile"
	"headcount/raftgroup"
)

// Lead does what only the cluster group's leader does, and other duties beside it, until ctx ends.
func (tp *Topology) Lead(ctx context.Context, duties ...func(context.Context)) {
	if tp.group().Barrier(ctx) != nil {
		return
	}
	tp.Logger.Info("this node is now the leader of the cluster group, which manages nodes and settings", "group", groups.ClusterName)
	var beside sync.WaitGroup
	defer wait.For(&beside)
	for _, duty := range duties {
		beside.Go(func() { duty(ctx) })
	}
	tp.servers = reconcile.New(tp.group(), tp.Self.ID, tp.Peers, tp.Logger.With("group", groups.ClusterName))
	heard := make(map[string]time.Time)
	tp.departures = nil
	wait.Every(ctx, reconcile.Every, func() {
		state := tp.Document.Applied()
		if state.Birth == nil {
			return // bootstrap is creating it
		}
		if want := tp.wantedSettings(state.FileSettings()); want != state.FileSettings() {
			tp.try(ctx, cluster.Command{Settings: &want}, "the settings of cluster.yml now apply to the whole cluster", "settings", want)
		}
		if tp.isPlaced() {
			tp.place(ctx, heard)
		} else {
			tp.advanceNodes(ctx, state)
		}
		tp.servers.Step(ctx, tp.wantedVoters())
	})
}

// try proposes a command, and logs a failure: the next round tries again.
func (tp *Topology) try(ctx context.Context, c cluster.Command, what, key string, value any) {
	if err := tp.Apply(ctx, c); err != nil {
		tp.Logger.Warn("a change to the cluster has failed, and is tried again: "+what, key, value, "err", err)
		return
	}
	tp.Logger.Info(what, key, value)
}

// advanceNode makes a joining node a member once it has its shards and votes, and removes a leaving one once it
// has neither shards nor clients. If that is this node, reconcile hands the leadership over, and the next leader removes it.
func (tp *Topology) advanceNode(ctx context.Context, node cluster.Node, hasAll, hasNone bool) {
	switch id := node.ID; {
	case node.State == cluster.Joining && hasAll && slices.Contains(tp.group().Voters(), id):
		failpoint.Reach(failpoint.JoinFilled, groups.ClusterName)
		tp.try(ctx, cluster.Command{MarkMember: id}, "a node has become a full member", "member", id)
	case node.State == cluster.Leaving && id != tp.Self.ID && tp.mayDepart(id, hasNone) && tp.groupDropsAtOnce(id):
		tp.try(ctx, cluster.Command{RemoveNode: id}, "node has left", "left", id)
		delete(tp.departures, id)
	}
}

// advanceNodes calls [Topology.advanceNode] for each joining or leaving node in a cluster without a placement, by what the
// shards' leaders report.
func (tp *Topology) advanceNodes(ctx context.Context, state *cluster.State) {
	for id, node := range state.Nodes {
		if node.State == cluster.Member {
			continue
		}
		if in, sure := tp.shardsWith(state, id); sure {
			tp.advanceNode(ctx, node, in == state.Birth.Shards, in == 0)
		}
	}
}

// shardsWith counts the shards in whose configuration a node is, by the reports of
// their leaders. sure is false while a leader's report is missing.
func (tp *Topology) shardsWith(state *cluster.State, id string) (in int, sure bool) {
	for shard := range state.Birth.Shards {
		servers := tp.shardServers(state, shard)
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
func (tp *Topology) shardServers(state *cluster.State, shard int) []string {
	name := groups.ShardName(uint32(shard))
	var servers []string
	var term uint64
	for _, id := range state.NodeIDs() {
		r, ok := tp.Peers.ReportOf(id)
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

// wantedVoters lists the nodes that shall vote in the cluster group. A leaving node stays until it
// is out of the shards: it needs the cluster's document until then.
func (tp *Topology) wantedVoters() (want reconcile.Want) {
	state := tp.Document.Applied()
	for _, id := range state.NodeIDs() {
		isLeaving := state.Nodes[id].State == cluster.Leaving
		if isLeaving && id == tp.Self.ID {
			continue // hand the leadership over
		}
		if want.Voters = append(want.Voters, id); isLeaving {
			want.Leaving = append(want.Leaving, id)
		}
	}
	return want
}
