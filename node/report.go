package node

import (
	"headcount/node/internal/groups"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
)

// report says how this node fares, and what its groups have.
func (n *Node) report() peers.Report {
	r := peers.Report{Groups: make(map[string]peers.GroupReport), MemoryLimit: n.options.MemoryLimit, LogTime: n.logTime(), Vitals: n.vitals.current()}
	if n.options.Notices != nil {
		r.Notices = n.options.Notices()
	}
	r.Warnings = append(r.Warnings, n.members.Warnings()...)
	if full := n.memory.full.Load(); full != nil {
		r.Warnings = append(r.Warnings, full.Reason)
	}
	r.Warnings = append(r.Warnings, n.peers.DetourWarnings()...)
	n.reportResync(&r)
	if overdue := n.overdue.Load(); overdue != nil {
		r.Warnings = append(r.Warnings, *overdue...)
	}
	reasons, warnings := n.assess()
	r.NotReady, r.Warnings = reasons, append(r.Warnings, warnings...)
	if n.life.State().Exit >= life.Retiring {
		r.NotReady = append(r.NotReady, "it is stopping")
	}
	r.Groups[groups.ClusterName] = peers.ReportGroup(n.groups.Cluster())
	if c := n.core.Load(); c != nil {
		for _, held := range c.replicas() {
			if warning := held.PurgeWarning(); warning != "" {
				r.Warnings = append(r.Warnings, warning)
			}
			g := held.Report()
			if g.Copied != nil {
				n.explainCopy(held.Shard, g.Copied)
			}
			r.Groups[held.Group.Name()] = g
		}
	}
	return r
}

// heard acts on another node's report.
func (n *Node) heard(theirs peers.Report) {
	if c := n.core.Load(); c != nil {
		for _, r := range c.replicas() {
			r.Serves() // it may know by now that it has caught up, and then wakes its readers
			if r.Differs(theirs) {
				n.diverged.Add(1)
			}
		}
	}
}
