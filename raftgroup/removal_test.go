package raftgroup

import (
	"slices"
	"testing"
	"time"

	"headcount/internal/testenv"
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

// Raft sends a server its removal only if no other request to it is under way at that moment (raft v1.8.0,
// replicateTo). So the test may need another attempt, but a removal that is held back for good fails them all.
func TestARemovedVoterIsToldOnceThatIsCommitted(t *testing.T) {
	testenv.Timed(t)
	g := startSeeded(t, "n1", "n2", "n3", "n4")
	leader, departing := g.all[0], g.all[1]
	id := departing.options.Node
	for range 6 {
		g.awaitSame(leader.mustApply(t, "before") - 1)
		must(t, leader.RemoveServer(t.Context(), id))
		for end := time.Now().Add(3 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
			if !slices.Contains(departing.Voters(), id) {
				return
			}
		}
		must(t, leader.AddVoter(t.Context(), id))
	}
	t.Error("the removal never arrives")
}
