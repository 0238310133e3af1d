package link

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/rafttest"
)

func TestAQuietGroupTransfersItsLeadership(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, "n1", "n2", "n3")
	g.awaitQuiet()
	must(t, g.all[0].transport.TransferLeadership(t.Context(), []string{string(g.all[2].id)}, time.Second))
	rafttest.Eventually(t, "the target to lead", g.all[2].leads)
}

// Raft takes no writes until TimeoutNow returns.
func TestTimeoutNowDoesNotWaitForAPausedTarget(t *testing.T) {
	testenv.Timed(t)
	ln := rafttest.Listen(t)
	standalone(t, t.Context(), ln, "n2", nil) // nobody takes its requests
	leader, x := standalone(t, t.Context(), rafttest.Listen(t), "n1", ln.Addr()), new(transfer)
	leader.options.HeartbeatTimeout = 100 * time.Millisecond
	leader.transfer.Store(x)
	err := rafttest.Within(t, rpcTimeout/2, "giving up", func() error { return leader.TimeoutNow("n2", "n2", new(raft.TimeoutNowRequest), nil) })
	if err == nil || x.awaits("n2") == nil {
		t.Errorf("the target may still take over: %v", err)
	}
}

func TestALateTimeoutNowDeposesNobody(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, "n1", "n2", "n3")
	leader, target := g.all[0], g.all[1].id
	g.write("x")
	wantRefused := func(what string, from *replica) {
		err := from.transport.NetworkTransport.TimeoutNow(target, "", &raft.TimeoutNowRequest{RPCHeader: rafttest.Header(string(from.id))}, new(raft.TimeoutNowResponse))
		if err == nil || err.Error() != errNoTransfer.Error() {
			t.Fatalf("%s: %v", what, err)
		}
	}
	wantRefused("after the leader has given up", leader)
	x := new(transfer)
	x.told.Store(&target)
	leader.transport.transfer.Store(x)
	wantRefused("from an earlier leader", g.all[2])
	must(t, leader.DemoteVoter(target, 0, 0).Error())
	g.write("x")
	wantRefused("to a nonvoter", leader)
}
