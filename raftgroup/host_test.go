package raftgroup

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
)

// hosted are the options of a replica on a node that shares.
func (g *replicas) hosted(id string) Options {
	o := g.options(id)
	var err error
	if o.Host, err = OpenHost(HostOptions{Dir: o.Dir, Transport: o.Transport, Address: o.Address, Shares: func() bool { return true }}); err != nil {
		g.t.Fatal(err)
	}
	return o
}

// startSeeded starts a group whose replicas begin with the same state at index 7.
func startSeeded(t *testing.T, ids ...string) *replicas {
	g := noReplicas(t, testLogger(t))
	for _, id := range ids {
		o := g.hosted(id)
		o.Machine, o.Seeded = &testMachine{index: 7, data: []byte("seed")}, true
		if err := Seed(o, 7, ids...); err != nil {
			t.Fatal(err)
		}
		g.all = append(g.all, g.run(o))
	}
	g.awaitLeader()
	return g
}

func (g *replicas) awaitQuiet() {
	rafttest.Eventually(g.t, "quiescence", func() bool {
		q := &g.awaitLeader().Group.transport.quiet
		q.mu.Lock()
		defer q.mu.Unlock()
		return len(q.followers) == len(g.all)-1
	})
}

func TestAQuietGroupWakes(t *testing.T) {
	t.Parallel()
	g := startSeeded(t, "n1", "n2", "n3")
	g.awaitQuiet()
	index := g.all[0].mustApply(t, "for a write")
	g.awaitSame(index - 1)

	g.awaitQuiet()
	g.all[2].close(t)
	g.all[2] = g.run(g.hosted(g.all[2].options.Node)) // it does not know what is committed
	g.awaitSame(index - 1)

	g.awaitQuiet()
	g.all[1].close(t)
	g.all[2].close(t)
	g.all = g.all[:1]
	rafttest.Eventually(t, "a leader without followers to step down", func() bool { return !g.all[0].IsLeader() })
	if err := g.all[0].Group.transport.sendHeartbeat("n2", "n2", &raft.AppendEntriesRequest{Term: g.all[0].Term()}, new(raft.AppendEntriesResponse)); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("it goes on with its heartbeats: %v", err)
	}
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

func TestHeartbeatsFallInStepWithThePulse(t *testing.T) {
	const timeout, roundTrip = time.Second, 5 * time.Millisecond
	random, every := rand.New(rand.NewPCG(1, 1)), pulseEvery(timeout)
	for range 100 {
		last := time.Duration(random.Int64N(int64(time.Hour)))
		for i := range 20 {
			next := nextPulse(last+roundTrip+timeout/10+time.Duration(random.Int64N(int64(timeout/10))), timeout)
			if next-last > timeout/3 || i > 7 && (next%every != 0 || next-last != every) {
				t.Fatalf("heartbeat %d leaves at %v, after one at %v", i, next, last)
			}
			last = next
		}
	}
}

func TestAPulseAnswersEachGroup(t *testing.T) {
	t.Parallel()
	g := noReplicas(t, testLogger(t))
	follower := g.hosted("b")
	follower.Fence = Fence{Term: 5}
	g.all = append(g.all, g.run(g.hosted("a")), g.run(follower))
	rafttest.Eventually(t, "the group to be served", func() bool { return follower.Host.group(1) != nil })
	var beating sync.WaitGroup
	for _, c := range []struct {
		group      uint32
		term, want uint64
		err        error
	}{{1, 4, 5, nil}, {2, 5, 0, errNotOpen}, {1, 5, 5, nil}} {
		beating.Go(func() {
			leader := raftTransport{host: g.all[0].options.Host, number: c.group, heartbeatTimeout: 3 * time.Second, stopped: t.Context()}
			if term, _, err := leader.beat("b", newHeartbeat(c.term)); term != c.want || !errors.Is(err, c.err) {
				t.Errorf("%+v: term %d, %v", c, term, err)
			}
		})
	}
	beating.Wait()
	for _, request := range [][]byte{nil, {2, 'a'}, {1, 'a', 0}} {
		if _, err := follower.Host.answerPulse(t.Context(), request); !errors.Is(err, errMalformed) {
			t.Errorf("%q: %v", request, err)
		}
	}
}

func TestAFencedReplicaFollowsOnlyThoseWhoHaveTheFence(t *testing.T) {
	t.Parallel()
	g := startSeeded(t, "n1")
	leader, o := g.all[0], g.hosted("n2")
	fence, err := leader.CommitFence(t.Context())
	if want := (Fence{leader.Term(), leader.LastIndex()}); err != nil || fence != want {
		t.Fatalf("the fence is %v, want %v: %v", fence, want, err)
	}
	o.Fence = fence
	g.all = append(g.all, g.run(o))
	stale := leader.Group.transport.NetworkTransport
	for what, err := range map[string]error{
		"vote":     stale.RequestVote("n2", "n2", &raft.RequestVoteRequest{Term: 99, LastLogTerm: fence.Term, LastLogIndex: fence.Index - 1}, new(raft.RequestVoteResponse)),
		"pre-vote": stale.RequestPreVote("n2", "n2", &raft.RequestPreVoteRequest{Term: 99, LastLogTerm: fence.Term - 1, LastLogIndex: 99}, new(raft.RequestPreVoteResponse)),
		"entries":  stale.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{Term: fence.Term - 1, PrevLogEntry: 1}, new(raft.AppendEntriesResponse)),
		"snapshot": stale.InstallSnapshot("n2", "n2", &raft.InstallSnapshotRequest{Term: fence.Term - 1}, new(raft.InstallSnapshotResponse), new(bytes.Buffer)),
	} {
		if err == nil || err.Error() != errFenced.Error() {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := leader.AddNonvoter(t.Context(), "n2"); err != nil {
		t.Fatal(err)
	}
	g.awaitSame(leader.mustApply(t, "more") - 1)
}

func TestAGroupIsSeededRemovedAndSeededAgain(t *testing.T) {
	t.Parallel()
	g := noReplicas(t, testLogger(t))
	for _, seed := range []string{"first", "second"} {
		o, machine := g.hosted("n1"), &testMachine{index: 7, data: []byte(seed)}
		o.Machine, o.Seeded = machine, true
		if err := Seed(o, 7, "n1"); err != nil {
			t.Fatal(err)
		}
		machine.data = []byte("not restored")
		g.all = []*replica{g.run(o)}
		g.awaitLeader().mustApply(t, "!")
		g.all[0].close(t)
		g.all = nil
		if string(machine.data) != "not restored!" {
			t.Errorf("the machine has %q", machine.data)
		}
		if err := Replay(o); err != nil || string(machine.data) != seed+"!" {
			t.Errorf("the disk has %q: %v", machine.data, err)
		}
		if err := errors.Join(Remove(o.Dir, o.Name), Remove(o.Dir, o.Name)); err != nil || Exists(o.Dir, o.Name) || Exists(o.Dir, partial+o.Name) {
			t.Fatalf("something is left: %v", err)
		}
	}
}

func TestReadersShareTheRate(t *testing.T) {
	for rate, want := range map[int64]time.Duration{0: 0, 1000: 3*time.Second - throttleBurst} {
		synctest.Test(t, func(t *testing.T) {
			shared, began := &throttle{rate: rate}, time.Now()
			var reading sync.WaitGroup
			for range 3 {
				reading.Go(func() {
					time.Sleep(shared.charge(1000, time.Now()))
				})
			}
			reading.Wait()
			if took := time.Since(began); took != want {
				t.Errorf("3000 bytes at a rate of %d took %v, want %v", rate, took, want)
			}
		})
	}
}

func TestAQuietGroupSendsNoAppends(t *testing.T) {
	t.Parallel()
	g := startSeeded(t, "n1", "n2")
	lastConfirmed := func() *quietFollower {
		q := &g.awaitLeader().Group.transport.quiet
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.followers[raft.ServerID(g.all[1].options.Node)]
	}
	rafttest.Eventually(t, "a second without appends", func() bool {
		before := lastConfirmed()
		time.Sleep(time.Second)
		return before != nil && before == lastConfirmed()
	})
}
