package raftgroup

import (
	"testing"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
)

func TestAVoterThatMissedAPromotionElectsTheNewVoter(t *testing.T) {
	t.Parallel()
	for name, knows := range map[string]bool{"unknown": false, "known as a nonvoter": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startSeeded(t, "n1", "n2", "n3")
			leader, away, departing, arriving := g.all[0], g.all[1], g.all[2], g.run(g.hosted("n4"))
			if knows {
				must(t, leader.AddNonvoter(t.Context(), "n4"))
			}
			g.awaitSame(leader.mustApply(t, "before") - 1)
			away.close(t)
			g.all = []*replica{leader, departing, arriving}
			must(t, leader.AddVoter(t.Context(), "n4"))
			must(t, leader.RemoveServer(t.Context(), departing.options.Node))
			index := leader.mustApply(t, "missed")
			departing.close(t)
			leader.close(t)
			g.all = []*replica{arriving, g.run(g.hosted(away.options.Node))}
			g.awaitLeader().mustApply(t, "after")
			g.awaitSame(index)
		})
	}
}

func TestAnUnknownCandidateNeedsALogThatIsAhead(t *testing.T) {
	t.Parallel()
	s := startScripted(t, LogInWAL)
	for _, c := range []struct {
		candidate string
		lastIndex uint64
		granted   bool
		term      uint64 // of the replica, afterwards
	}{
		{"removed", seedIndex - 1, false, 1},
		{"removed", seedIndex, false, 1},
		{"new", seedIndex + 1, true, 5},
		{"another", seedIndex + 1, false, 5}, // one vote per term
		{"n1", seedIndex + 1, false, 5},
		{"new", seedIndex + 1, true, 5},
	} {
		var got raft.RequestVoteResponse
		must(t, s.leader.RequestVote("n2", "n2", &raft.RequestVoteRequest{RPCHeader: rafttest.Header(c.candidate), Term: 5, LastLogTerm: 1, LastLogIndex: c.lastIndex}, &got))
		if got.Granted != c.granted || s.Term() != c.term {
			t.Errorf("%+v: granted %v in term %d", c, got.Granted, s.Term())
		}
	}
}
