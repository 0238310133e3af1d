package raftgroup

import (
	"testing"

	"headcount/raftgroup/internal/rafttest"
)

func TestALeaderResignsWhileRaftWaitsForTheDisk(t *testing.T) {
	t.Parallel()
	g := startWithDisks(t, 3)
	old := g.all[0]
	release, applied, before := blockedApply(t, old)
	old.raft.Barrier(0) // the main loop writes this entry itself, and so stands still
	rafttest.Eventually(t, "the append to show", func() bool { return old.WritingFor() > 0 })

	old.Resign(old.Term())
	if err := <-applied; err == nil || NotProposed(err) {
		t.Errorf("%v, want an error that says that the entry may yet be applied", err)
	}
	var successor *replica
	rafttest.Eventually(t, "the old leader to know the new one", func() bool {
		known, _ := old.Leader()
		for _, r := range g.all[1:] {
			if r.leads.Load() && r.options.Node == known {
				successor = r
			}
		}
		return successor != nil
	})
	if role := old.Status().Role; role != Follower || old.leads.Load() {
		t.Errorf("the old leader is a %s, and its duties run: %v", role, old.leads.Load())
	}
	successor.mustApply(t, "cy")

	release()
	g.awaitSame(before)
	rafttest.Eventually(t, "the old leader to lead again", func() bool {
		for _, r := range g.all[1:] {
			_ = r.TransferLeadership(t.Context(), old.options.Node) // it may time out on a busy machine
		}
		return old.leads.Load()
	})
	old.mustApply(t, "di")
}

func TestAReplicaThatWaitsForTheDiskKnowsWhoLeads(t *testing.T) {
	t.Parallel()
	g := startWithDisks(t, 3)
	first, second, stuck := g.all[0], g.all[1], g.all[2]
	stuck.blockDisk(t)
	first.mustApply(t, "ann")
	rafttest.Eventually(t, "the append to show", func() bool { return stuck.WritingFor() > 0 })
	for _, move := range [][2]*replica{{first, second}, {second, first}} {
		from, to := move[0], move[1].options.Node
		rafttest.Eventually(t, "it to know of "+to, func() bool {
			_ = from.TransferLeadership(t.Context(), to) // it may time out on a busy machine
			known, _ := stuck.Leader()
			return known == to
		})
	}
}
