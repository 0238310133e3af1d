package raftgroup

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/rafttest"
)

// No two voters may have the same rank: they would ask for votes at the same moment.
func TestFollowersAskForVotesOneAfterTheOther(t *testing.T) {
	servers := []raft.Server{
		{ID: "n3", Suffrage: raft.Voter},
		{ID: "n1", Suffrage: raft.Voter},
		{ID: "n4", Suffrage: raft.Nonvoter},
		{ID: "n2", Suffrage: raft.Voter},
	}
	for leader, want := range map[raft.ServerID][]int{"n1": {0, 0, 1}, "n2": {0, 0, 1}, "n3": {0, 1, 0}, "": {0, 1, 2}} {
		for i, id := range []raft.ServerID{"n1", "n2", "n3"} {
			if got := electionRank(servers, leader, id); id != leader && got != want[i] {
				t.Errorf("%s leads: the rank of %s is %d, want %d", leader, id, got, want[i])
			}
		}
	}
}

// To have Raft check its leader, its timeouts change for a moment.
func TestCheckLeaderKeepsTheTimeouts(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, 1).all[0]
	before := g.raft.ReloadableConfig()
	for range 3 {
		g.checkLeader()
	}
	if after := g.raft.ReloadableConfig(); after != before {
		t.Errorf("the timeouts were %+v and are %+v", before, after)
	}
}

// By itself Raft checks after one to two timeouts, at random: hardly ever in time on all six replicas.
func TestASilentLeaderIsNoticedWhenTheTimeoutIsOver(t *testing.T) {
	testenv.Timed(t)
	const timeout = 4 * time.Second
	g := noReplicas(t, testLogger(t))
	for i := range 6 {
		o := g.options(fmt.Sprint("n", i))
		o.HeartbeatTimeout, o.ElectionTimeout = timeout, timeout
		g.all = append(g.all, g.run(o))
	}
	for _, r := range g.all {
		must(t, r.Group.transport.NetworkTransport.AppendEntries(raft.ServerID(r.options.Node), "", rafttest.Heartbeat(1), new(raft.AppendEntriesResponse)))
	}
	for _, r := range g.all {
		rafttest.Eventually(t, "the heartbeat", func() bool { return !r.LastContact().IsZero() })
	}
	for _, r := range g.all {
		rafttest.Eventually(t, "the leader to be given up", func() bool { id, _ := r.raft.LeaderWithID(); return id == "" })
		if silence := time.Since(r.LastContact()); silence > timeout+timeout/3 {
			t.Errorf("%s has noticed after %v", r.options.Node, silence)
		}
	}
}
