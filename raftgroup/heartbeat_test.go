package raftgroup

import (
	"fmt"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
)

// A term's first entry is Raft's own. Whoever is told of a newer term while it puts commands into
// its log must not do so under that term: there may be a leader of it.
func TestNobodyWritesUnderATermThatItDoesNotLead(t *testing.T) {
	g := startReplicas(t, 3)
	stop := make(chan struct{})
	var writers sync.WaitGroup
	for w, r := range g.all {
		for range 4 {
			writers.Go(func() {
				for i := 0; ; i++ {
					select {
					case <-stop:
						return
					default:
						// It may fail: what the log has is what matters.
						_, _ = r.Apply(t.Context(), fmt.Appendf(nil, "%d-%d ", w, i))
					}
				}
			})
		}
	}
	for range 12 {
		leader, other := g.awaitLeader(), g.all[1]
		// Whether it is heeded is not the point.
		_ = other.Group.transport.AppendEntries(raft.ServerID(leader.options.Node), "", rafttest.Heartbeat(leader.Term()+1), new(raft.AppendEntriesResponse))
	}
	g.awaitLeader()
	close(stop)
	writers.Wait()

	log := g.all[0].store
	first, last, err := bounds(log)
	if err != nil {
		t.Fatal(err)
	}
	term := uint64(0)
	for index := first; index <= last; index++ {
		var l raft.Log
		if err := log.GetLog(index, &l); err != nil {
			t.Fatal(err)
		}
		if l.Term > term && l.Type == raft.LogCommand {
			t.Errorf("entry %d of %d is the first of term %d, and no leader's", index, last, l.Term)
		}
		term = l.Term
	}
}

func TestHeartbeatsChangeTheTermOnlyInTheMainLoop(t *testing.T) {
	t.Parallel()
	s, h := startScripted(t, LogInWAL), seeded().then(seedIndex, 20)
	s.machine.mu.Lock() // the main loop waits for the restore
	sent := make(chan error, 1)
	go func() { sent <- s.sendSnapshot(h.snapshot(20)) }()
	rafttest.Eventually(t, "the snapshot to be stored", func() bool { return s.snapshots.Covered() == 20 })
	err := s.leader.NetworkTransport.AppendEntries("n2", "n2", rafttest.Heartbeat(9), new(raft.AppendEntriesResponse))
	if err != nil || s.Term() != h.term() {
		t.Errorf("the term is %d while the main loop is busy: %v", s.Term(), err)
	}
	s.machine.mu.Unlock()
	must(t, <-sent)
	rafttest.Eventually(t, "the new term", func() bool { return s.Term() == 9 })
}
