package link

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/wire"
	"headcount/raftgroup/internal/rafttest"
)

// loneBidder returns the last voter of a group, whose pre-vote has failed, with a bid and the answer to a request for it.
func loneBidder(t *testing.T) (r *replica, own *bid, answer func() ([]byte, error)) {
	g := startReplicas(t, "n1", "n2", "n3")
	g.write("x")
	g.all[0].close()
	g.all[1].close()
	r = g.all[2]
	rafttest.Eventually(t, "the timeout", func() bool { return r.State() == raft.Candidate })
	own = &bid{voter: r.id, term: r.CurrentTerm(), lastTerm: r.CurrentTerm(), lastIndex: r.LastIndex(), made: time.Now()}
	r.transport.bid.Store(own)
	return r, own, func() ([]byte, error) {
		return r.transport.options.Hub.answerBid(t.Context(), wire.Append(nil, 1, own.term))
	}
}

func TestACandidateYieldsUnlessItsBidHasWon(t *testing.T) {
	t.Parallel()
	_, own, answer := loneBidder(t)
	for _, want := range [][]byte{wire.Append(nil, 0, 0), wire.Append(nil, own.lastTerm, own.lastIndex)} {
		if got, err := answer(); err != nil || !bytes.Equal(got, want) {
			t.Errorf("won %t: it answers %v, %v; want %v", own.won.Load(), got, err, want)
		}
		own.won.Store(true)
	}
}

func TestABidIsVoidOnceAnElectionHasBegun(t *testing.T) {
	t.Parallel()
	r, own, answer := loneBidder(t)
	vote := &raft.RequestVoteRequest{RPCHeader: r.transport.header(), Term: own.term + 1, LeadershipTransfer: true}
	must(t, r.transport.handOver(t.Context(), raft.RPC{Command: vote, RespChan: make(chan raft.RPCResponse, 1)}))
	r.transport.campaign(t.Context(), own, "")
	if term, err := r.transport.settledTerm(t.Context()); err != nil || term != vote.Term {
		t.Errorf("it is in term %d, %v; want %d", term, err, vote.Term)
	}
	if got, err := answer(); !errors.Is(err, errNoBid) {
		t.Errorf("it answers %v, %v", got, err)
	}
}
