package health

import (
	"slices"

	"headcount/internal/finding"
	"headcount/node/internal/replica"
)

// OwnFindings returns what only this node can see, as it is now.
func (mn *Monitor) OwnFindings() []finding.Finding {
	found := slices.Concat(mn.Topology.Findings(), mn.Peers.DetourFindings(), mn.Peers.SetBackFindings(), mn.Groups.Findings(), mn.vitalsFindings(), mn.Capacity.Findings(),
		mn.Disks.Findings(), mn.Handover.Findings())
	if mn.Resyncs.IsLoading() {
		found = append(found, finding.New(finding.ResyncRunning, "the node is running a resync, and all nodes refuse writes until that ends").On(mn.Self))
	}
	if overdue := mn.overdue.Load(); overdue != nil {
		found = append(found, *overdue...)
	}
	if c := mn.Shards.Core(); c != nil {
		for _, held := range c.Replicas() {
			found = append(found, held.Findings()...)
		}
	}
	return found
}

// shardsDown names the shards that take no writes for lack of a leader that has caught up.
func (mn *Monitor) shardsDown() (down []int) {
	if c := mn.Shards.Core(); c != nil {
		for number, s := range c.Established() {
			if s.Health.LeaderlessFor() > replica.BehindMax || s.Health.UnledFor() > loadingMax {
				down = append(down, number)
			}
		}
	}
	return down
}
