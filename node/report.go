package node

import (
	"strings"

	"headcount/raftgroup"
)

// report says what this node is and has.
func (n *Node) report() report {
	r := report{clockReport: n.clock.report(), Node: n.options.Self.ID, Instance: n.who.Instance, Groups: make(map[string]groupReport)}
	r.Version, r.Process, r.Peer = version, n.process, n.options.Self.Peer
	r.Release, r.Zone = n.options.Release, n.options.Zone
	if n.options.Notices != nil {
		r.Notices = n.options.Notices()
	}
	if keys := n.settingsNotInForce(); len(keys) > 0 {
		r.Warnings = append(r.Warnings, "its cluster.yml has other values than the cluster for "+strings.Join(keys, ", "))
	}
	for _, f := range n.invited() {
		r.Warnings = append(r.Warnings, f.ID+" of its cluster.yml has not joined yet: start it with an empty data directory")
	}
	if full := n.memory.full.Load(); full != nil {
		r.Warnings = append(r.Warnings, full.Reason)
	}
	r.ancestry, r.MemoryLimit = n.ancestry(), n.options.MemoryLimit
	r.Stopping, r.LogTime = n.stopping.Load(), n.logTime()
	_, r.NotReady = n.Ready()
	r.Groups[n.group.Name()] = reportGroup(n.group)
	if c := n.core.Load(); c != nil {
		for _, replica := range c.replicas() {
			settled := replica.settled.Load() != 0 // before its status is taken
			g := reportGroup(replica.group)
			g.Settled, g.Shared = settled, replica.digests.shared.Load()
			status, copied, lastTick := replica.status(g.Role)
			g.Replica, g.LastTick, g.Kept = &status, lastTick, replica.kept.Load()
			if g.Role == raftgroup.Leader {
				switch {
				case n.options.CopyFailure != nil:
					copied.PostgresFailure = n.options.CopyFailure(replica.shard)
				case copied.OutboxRows > 0:
					copied.PostgresFailure = "node " + r.Node + " leads the shard and has no PostgreSQL URL"
				}
				g.Copied = &copied
			}
			r.Groups[replica.group.Name()] = g
		}
	}
	return r
}

// commits returns the commit index of each group.
func (n *Node) commits() map[string]uint64 {
	commits := make(map[string]uint64)
	for _, g := range n.groups() {
		commits[g.Name()] = g.CommitIndex()
	}
	return commits
}

func reportGroup(g *raftgroup.Group) groupReport {
	s := g.Status()
	r := groupReport{Role: s.Role, Term: s.Term, Applied: s.Applied, Commit: s.Committed}
	if s.ServersCommitted {
		r.Servers = []string{}
		for _, server := range s.Servers {
			r.Servers = append(r.Servers, string(server.ID))
		}
	}
	return r
}
