package node

import (
	"slices"

	"headcount/internal/finding"
	"headcount/node/internal/replica"
)

// ownFindings returns what only this node can see, as it is now.
func (n *Node) ownFindings() []finding.Finding {
	found := slices.Concat(n.members.Findings(), n.peers.DetourFindings(), n.peers.SetBackFindings(), n.groups.Findings(), n.vitals.findings())
	if full := n.memory.full.Load(); full != nil {
		found = append(found, full.finding.At(n.memory.refused.Latest(n.clock.Now())))
	}
	if n.resyncs.here.Load() {
		found = append(found, finding.New(finding.ResyncRunning, "it is running a resync, and all nodes refuse writes until that ends").On(n.options.Self.ID))
	}
	if overdue := n.overdue.Load(); overdue != nil {
		found = append(found, *overdue...)
	}
	if c := n.core.Load(); c != nil {
		for _, held := range c.replicas() {
			found = append(found, held.Findings()...)
		}
	}
	return found
}

// shardsDown names the shards that take no writes for lack of a leader that has caught up.
func (n *Node) shardsDown() (down []int) {
	if c := n.core.Load(); c != nil {
		for number, s := range c.established() {
			if s.health.leaderlessFor() > replica.BehindMax || s.health.unledFor() > loadingMax {
				down = append(down, number)
			}
		}
	}
	return down
}
