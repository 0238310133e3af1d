package node

import (
	"headcount/node/internal/groups"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
	"headcount/raftgroup"
)

// report says how this node fares, and what its groups have.
func (n *Node) report() peers.Report {
	r := peers.Report{Groups: make(map[string]peers.GroupReport), MemoryLimit: n.options.MemoryLimit, LogTime: n.logTime()}
	if n.options.Notices != nil {
		r.Notices = n.options.Notices()
	}
	r.Warnings = append(r.Warnings, n.members.Warnings()...)
	if full := n.memory.full.Load(); full != nil {
		r.Warnings = append(r.Warnings, full.Reason)
	}
	r.Warnings = append(r.Warnings, n.peers.DetourWarnings()...)
	reasons, warnings := n.assess()
	r.NotReady, r.Warnings = reasons, append(r.Warnings, warnings...)
	if n.life.State().Exit >= life.Retiring {
		r.NotReady = append(r.NotReady, "it is stopping")
	}
	r.Groups[groups.ClusterName] = reportGroup(n.groups.Cluster())
	if c := n.core.Load(); c != nil {
		for _, replica := range c.replicas() {
			settled := replica.settled.Load() != 0 // before its status is taken
			g := reportGroup(replica.group)
			g.Settled, g.Shared = settled, replica.digests.shared.Load()
			g.Command, g.Behind = replica.lastCommand(), replica.age() > behindMax
			status, copied, lastTick := replica.status(g.Role)
			if status.Index < g.Command { // Raft counts what it has queued for the machine
				g.Applied = status.Index
			}
			g.Replica, g.LastTick, g.Kept = &status, lastTick, replica.kept.Load()
			if g.Role == raftgroup.Leader {
				switch {
				case n.options.CopyFailure != nil:
					copied.PostgresFailure = n.options.CopyFailure(replica.shard)
				case copied.OutboxRows > 0:
					copied.PostgresFailure = "node " + n.options.Self.ID + " leads the shard and has no PostgreSQL URL"
				}
				g.Copied = &copied
			}
			r.Groups[replica.group.Name()] = g
		}
	}
	return r
}

func reportGroup(g *raftgroup.Group) peers.GroupReport {
	s := g.Status()
	r := peers.GroupReport{Role: s.Role, Term: s.Term, Applied: s.Applied, Commit: s.Committed}
	if s.ServersCommitted {
		r.Servers = []string{}
		for _, server := range s.Servers {
			r.Servers = append(r.Servers, string(server.ID))
		}
	}
	return r
}
