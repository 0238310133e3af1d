package raftgroup

import (
	"slices"
	"testing"

	"headcount/raftgroup/internal/rafttest"
)

// The last step of a move: of four voters one is removed, and the leader fails before those that stay have the entry.
func TestARemovalThatIsNotCommittedLeavesAMajorityThatElects(t *testing.T) {
	t.Parallel()
	g := startSeeded(t, "n1", "n2", "n3", "n4")
	leader, departing, staying := g.all[0], g.all[1], g.all[2:]
	index := leader.mustApply(t, "before")
	g.awaitSame(index - 1)
	g.all = []*replica{leader, departing}
	for _, r := range staying {
		r.stop() // closing it could outlast the leader's lease
		r.done.Wait()
	}
	if err := leader.RemoveServer(t.Context(), departing.options.Node); err == nil || len(leader.Voters()) != 3 {
		t.Fatalf("the leader has the voters %v, with the error %v: want a removal that is appended and not committed", leader.Voters(), err)
	}
	for _, r := range []*replica{leader, staying[0], staying[1]} {
		r.close(t)
	}
	g.all = []*replica{departing, g.run(g.hosted(staying[0].options.Node)), g.run(g.hosted(staying[1].options.Node))}
	g.awaitLeader().mustApply(t, "after")
	g.awaitSame(index)
}

func TestARemovedVoterIsToldOnceThatIsCommitted(t *testing.T) {
	t.Parallel()
	g := startSeeded(t, "n1", "n2", "n3", "n4")
	leader, departing := g.all[0], g.all[1]
	g.awaitSame(leader.mustApply(t, "before") - 1)
	must(t, leader.RemoveServer(t.Context(), departing.options.Node))
	rafttest.Eventually(t, "the removal to arrive", func() bool { return !slices.Contains(departing.Voters(), departing.options.Node) })
}
