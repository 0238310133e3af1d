package raftgroup

import "testing"

func TestTransfersToADeadVoterHoldUpNoWrite(t *testing.T) {
	t.Parallel()
	g := startSeeded(t, "n1", "n2", "n3")
	leader, dead := g.all[0], g.all[2]
	dead.close(t)
	g.all = g.all[:2]
	leader.mustApply(t, "missed")
	for range 2 {
		ended := make(chan error, 1)
		go func() { ended <- leader.TransferLeadership(t.Context(), dead.options.Node) }()
		for len(ended) == 0 {
			leader.mustApply(t, "x")
		}
		if <-ended == nil {
			t.Fatal("a dead voter leads")
		}
	}
}
