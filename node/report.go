package node

import (
	"strings"

	"headcount/node/internal/life"
	"headcount/node/internal/peers"
	"headcount/raftgroup"
)

// local is the node as package peers sees it. It keeps these methods out of the API of Node.
type local struct{ *Node }

// Report implements [peers.Local].
func (n local) Report() peers.Report {
	r := peers.Report{Groups: make(map[string]peers.GroupReport), MemoryLimit: n.options.MemoryLimit, LogTime: n.logTime()}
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
	r.Warnings = append(r.Warnings, n.peers.DetourWarnings()...)
	reasons, warnings := n.assess()
	r.NotReady, r.Warnings = reasons, append(r.Warnings, warnings...)
	if n.life.State().Exit >= life.Retiring {
		r.NotReady = append(r.NotReady, "it is stopping")
	}
	r.Groups[n.group.Name()] = reportGroup(n.group)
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

// Heard implements [peers.Local].
func (n local) Heard(r peers.Report) { n.compareDigests(r) }

// HasData implements [peers.Local].
func (n local) HasData() bool { return n.hasData() }

// Commits implements [peers.Local].
func (n local) Commits() map[string]uint64 {
	commits := make(map[string]uint64)
	for _, g := range n.groups() {
		commits[g.Name()] = g.CommitIndex()
	}
	return commits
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
