package link

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
)

func (g *replicas) awaitQuiet() {
	rafttest.Eventually(g.t, "quiescence", func() bool {
		q := &g.awaitLeader().transport.quiet
		q.mu.Lock()
		defer q.mu.Unlock()
		return len(q.followers) == len(g.all)-1
	})
}

func TestAQuietGroupWakes(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, "n1", "n2", "n3")
	g.awaitQuiet()
	g.write("for a write")

	g.awaitQuiet()
	g.all[2].close()
	g.all[2] = g.start(g.all[2].id, Fence{}) // it does not know what is committed
	g.awaitSame()

	g.awaitQuiet()
	g.all[1].close()
	g.all[2].close()
	g.all = g.all[:1]
	rafttest.Eventually(t, "a leader without followers to step down", func() bool { return !g.all[0].leads() })
	if err := g.all[0].transport.sendHeartbeat("n2", "n2", &raft.AppendEntriesRequest{Term: g.all[0].CurrentTerm()}, new(raft.AppendEntriesResponse)); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("it goes on with its heartbeats: %v", err)
	}
}

func TestAQuietGroupSendsNoAppends(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, "n1", "n2")
	lastConfirmed := func() *quietFollower {
		q := &g.awaitLeader().transport.quiet
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.followers[g.all[1].id]
	}
	rafttest.Eventually(t, "a second without appends", func() bool {
		before := lastConfirmed()
		time.Sleep(time.Second)
		return before != nil && before == lastConfirmed()
	})
}

func TestWhatEndsQuiescence(t *testing.T) {
	const after = time.Second
	for name, c := range map[string]struct {
		event    func(*quiescence)
		held     time.Duration
		accepted bool
	}{
		"nothing":                     {func(q *quiescence) { q.heard("b", 5) }, quietMax, false},
		"a failed heartbeat":          {func(q *quiescence) { q.heard("b", 0) }, after, false},
		"an entry":                    {func(q *quiescence) { q.heard("b", 5); q.appended(6) }, after, true},
		"an entry, a silent follower": {func(q *quiescence) { q.appended(6) }, after, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			q, began := new(quiescence), time.Now()
			idle := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 5, LeaderCommitIndex: 5}
			q.appended(5)
			q.hold(t.Context(), "b", idle, after/2) // it is new, and not held
			q.confirmed("b", idle)
			time.AfterFunc(after, func() { c.event(q) })
			if accepted := q.hold(t.Context(), "b", idle, after/2); accepted != c.accepted || time.Since(began) != c.held {
				t.Errorf("%s: held for %v, accepted is %v", name, time.Since(began), accepted)
			}
		})
	}
}
