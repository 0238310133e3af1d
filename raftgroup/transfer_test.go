package raftgroup

import (
	"math"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
)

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

func TestAQuietGroupTransfersItsLeadership(t *testing.T) {
	t.Parallel()
	g := startSeeded(t, "n1", "n2", "n3")
	g.awaitQuiet()
	must(t, g.all[0].TransferLeadership(t.Context(), g.all[2].options.Node))
	rafttest.Eventually(t, "the target to lead", g.all[2].IsLeader)
}

// Raft takes no writes until TimeoutNow returns.
func TestTimeoutNowDoesNotWaitForAPausedTarget(t *testing.T) {
	ln := listen(t)
	newStandaloneTransportAt(t, t.Context(), ln, "n2", nil, nil) // nobody takes its requests
	leader, x := newStandaloneTransport(t, "n1", nil, ln.Addr()), new(transfer)
	leader.heartbeatTimeout = 100 * time.Millisecond
	leader.transfer.Store(x)
	err := within(t, rpcTimeout/2, "giving up", func() error { return leader.TimeoutNow("n2", "n2", new(raft.TimeoutNowRequest), nil) })
	if err == nil || x.awaits("n2") == nil {
		t.Errorf("the target may still take over: %v", err)
	}
}

func TestALateTimeoutNowDeposesNobody(t *testing.T) {
	t.Parallel()
	g := startSeeded(t, "n1", "n2", "n3")
	leader, target := g.all[0], raft.ServerID(g.all[1].options.Node)
	g.awaitSame(leader.mustApply(t, "x") - 1)
	wantRefused := func(what string, from *replica) {
		err := from.Group.transport.NetworkTransport.TimeoutNow(target, "", &raft.TimeoutNowRequest{RPCHeader: headerOf(from.options.Node)}, new(raft.TimeoutNowResponse))
		if err == nil || err.Error() != errNoTransfer.Error() {
			t.Fatalf("%s: %v", what, err)
		}
	}
	wantRefused("after the leader has given up", leader)
	x := new(transfer)
	x.told.Store(&target)
	leader.Group.transport.transfer.Store(x)
	wantRefused("from an earlier leader", g.all[2])
	must(t, leader.Demote(t.Context(), string(target)))
	g.awaitSame(leader.mustApply(t, "x") - 1)
	wantRefused("to a nonvoter", leader)
}

// Earlier versions hand the target's question to Raft.
func TestRaftItselfDoesNotDenyATransfer(t *testing.T) {
	leader := startSeeded(t, "n1").all[0]
	query := &raft.RequestPreVoteRequest{RPCHeader: headerOf("n2"), Term: transferQueryTerm, LastLogTerm: math.MaxUint64}
	_, err := ask[raft.RequestPreVoteResponse](t.Context(), leader.Group.transport.deliver, raft.RPC{Command: query})
	must(t, err)
	leader.mustApply(t, "x")
}
