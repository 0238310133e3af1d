package members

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
func (m *Members) Lead(ctx context.Context, duties ...func(context.Context)) {
	if m.group().Barrier(ctx) != nil {
		return
	}
	var beside sync.WaitGroup
	defer wait.For(&beside)
	for _, duty := range duties {
		beside.Go(func() { duty(ctx) })
	}
	servers := reconcile.New(m.group(), m.Self.ID, m.Peers, m.Logger.With("group", groups.ClusterName))
	heard := make(map[string]time.Time)
	wait.Every(ctx, reconcile.Every, func() {
		state := m.Document.Applied()
		if state.Birth == nil {
			return // bootstrap is creating it
		}
		if want := m.wantedSettings(state.FileSettings()); want != state.FileSettings() {
			m.try(ctx, cluster.Command{Settings: &want}, "settings replicated", "settings", want)
		}
		if m.isPlaced() {
			m.place(ctx, heard)
		} else {
			m.advanceNodes(ctx, state)
		}
		servers.Step(ctx, reconcile.Want{Voters: m.clusterVoters()})
	})
}

// try proposes a command, and logs a failure: the next round tries again.
func (m *Members) try(ctx context.Context, c cluster.Command, what, key string, value any) {
	if err := m.Apply(ctx, c); err != nil {
		m.Logger.Warn("not yet: "+what, key, value, "err", err)
		return
	}
	m.Logger.Info(what, key, value)
}

// advanceNode makes a joining node a member once it has its shards and votes, and removes a leaving one once it
// has none. If that is this node, reconcile hands the leadership over, and the next leader removes it.
func (m *Members) advanceNode(ctx context.Context, node cluster.Node, hasAll, hasNone bool) {
	switch id := node.ID; {
	case node.State == cluster.Joining && hasAll && slices.Contains(m.group().Voters(), id):
		failpoint.Reach(failpoint.JoinFilled, groups.ClusterName)
		m.try(ctx, cluster.Command{MarkMember: id}, "node is a member", "member", id)
	case node.State == cluster.Leaving && hasNone && id != m.Self.ID:
		m.try(ctx, cluster.Command{RemoveNode: id}, "node has left", "left", id)
	}
}

// advanceNodes does that in a cluster without a placement, by what the shards' leaders report.
func (m *Members) advanceNodes(ctx context.Context, state *cluster.State) {
	for id, node := range state.Nodes {
		if node.State == cluster.Member {
			continue
		}
		if in, sure := m.shardsWith(state, id); sure {
			m.advanceNode(ctx, node, in == state.Birth.Shards, in == 0)
		}
	}
}

// shardsWith counts the shards in whose configuration a node is, by the reports of
// their leaders. sure is false while a leader's report is missing.
func (m *Members) shardsWith(state *cluster.State, id string) (in int, sure bool) {
	for shard := range state.Birth.Shards {
		servers := m.shardServers(state, shard)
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
func (m *Members) shardServers(state *cluster.State, shard int) []string {
	name := groups.ShardName(uint32(shard))
	var servers []string
	var term uint64
	for _, id := range state.NodeIDs() {
		r, ok := m.Peers.ReportOf(id)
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
func (m *Members) clusterVoters() []string {
	state := m.Document.Applied()
	var want []string
	for _, id := range state.NodeIDs() {
		if id == m.Self.ID && state.Nodes[id].State == cluster.Leaving {
			continue // hand the leadership over
		}
		want = append(want, id)
	}
	return want
}
