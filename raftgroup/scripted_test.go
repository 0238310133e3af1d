package raftgroup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/link"
	"headcount/raftgroup/internal/rafttest"
)

// scripted is a real replica, n2, whose leader n1 is played by the test. Both begin with a snapshot at
// seedIndex, of term 1. The replica never asks for votes by itself.
type scripted struct {
	*replica
	t        *testing.T
	group    *replicas
	kind     LogStoreKind
	leader   *link.Transport // without a Raft
	shared   bool            // the leader's appends go through its hub
	attempts atomic.Int32    // to send an append
}

const seedIndex = 7

// scriptedLog is the log of the leader that the test plays, in which everything is durable.
type scriptedLog struct{ raft.LogStore }

func (scriptedLog) Durable(index uint64) uint64 { return index }

func startScripted(t *testing.T, kind LogStoreKind) *scripted {
	s := &scripted{t: t, group: noReplicas(t, testLogger(t)), kind: kind}
	o := s.group.options("n1")
	hub := link.NewHub(link.HubOptions{
		Port: o.Transport, Address: o.Address,
		Pools: func(int) bool { s.attempts.Add(1); return s.shared },
	})
	var err error
	s.leader, err = link.New(t.Context(), link.Options{
		Number: o.Number, Port: o.Transport, Address: o.Address, Hub: hub, Log: scriptedLog{},
		Logger: hclog.NewNullLogger(), RaftLogger: hclog.NewNullLogger(),
	})
	must(t, err)
	o.Transport.Serve()
	t.Cleanup(func() {
		hub.Close()
		must(t, errors.Join(s.leader.Close(), o.Transport.Close()))
	})
	seed := o
	seed.Dir, seed.LogStore, seed.Machine = filepath.Join(s.group.dir, "n2"), kind, &testMachine{index: seedIndex}
	must(t, Seed(seed, seedIndex, "n1", "n2", "n3"))
	s.start()
	return s
}

// eachWay runs a test with both kinds of log, and with appends on streams and on the shared connection.
func eachWay(t *testing.T, test func(*testing.T, *scripted)) {
	for _, kind := range []LogStoreKind{LogInWAL, LogInBolt} {
		for way, shared := range map[string]bool{"streams": false, "shared": true} {
			t.Run(fmt.Sprint(kind, "/", way), func(t *testing.T) {
				t.Parallel()
				s := startScripted(t, kind)
				s.shared = shared
				test(t, s)
			})
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *scripted) start() {
	o := s.group.hosted("n2")
	o.LogStore, o.HeartbeatTimeout, o.ElectionTimeout, o.TrailingBytes = s.kind, time.Hour, time.Hour, 0
	o.segmentBytes = 64 << 10
	s.replica = s.group.run(o)
	s.group.all = []*replica{s.replica}
}

func (s *scripted) restart() {
	s.close(s.t)
	s.group.all = nil
	s.start()
}

// history is a leader's log: the term of each entry, by its index. The last is the leader's own.
type history []uint64

func seeded() history { return append(history{0}, slices.Repeat(history{1}, seedIndex)...) }

// then returns the log of the next leader, which has this one up to an index and goes on to another.
func (h history) then(common, last uint64) history {
	return slices.Concat(h[:common+1], slices.Repeat(history{h.term() + 1}, int(last-common)))
}

func (h history) last() uint64 { return uint64(len(h) - 1) }
func (h history) term() uint64 { return h[h.last()] }

func (h history) entries(after, last uint64) (logs []*raft.Log) {
	for i := after + 1; i <= last; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: h[i], Data: fmt.Appendf(nil, "%d@%d ", i, h[i])})
	}
	return logs
}

func (h history) state(index uint64) []byte {
	m := &testMachine{index: seedIndex}
	for _, l := range h.entries(seedIndex, index) {
		m.Apply(l)
	}
	return m.state()
}

func (h history) snapshot(index uint64) (*raft.InstallSnapshotRequest, io.Reader) {
	data := bytes.NewReader(h.state(index))
	return &raft.InstallSnapshotRequest{
		RPCHeader: rafttest.Header("n1"), SnapshotVersion: raft.SnapshotVersionMax, Term: h.term(),
		LastLogIndex: index, LastLogTerm: h[index], Size: data.Size(),
		Configuration: raft.EncodeConfiguration(configurationOf("n1", "n2", "n3")), ConfigurationIndex: seedIndex,
	}, data
}

func (s *scripted) append(h history, after, last, commit uint64) (accepted bool) {
	s.t.Helper()
	s.resent.Store(true) // this leader does not go back
	var response raft.AppendEntriesResponse
	s.attempts.Store(0)
	must(s.t, s.leader.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{
		RPCHeader: rafttest.Header("n1"), Term: h.term(), PrevLogEntry: after, PrevLogTerm: h[after],
		Entries: h.entries(after, last), LeaderCommitIndex: min(commit, last),
	}, &response))
	if n := s.attempts.Load(); n > 1 {
		s.t.Fatalf("entries %d to %d were answered only at attempt %d", after+1, last, n)
	}
	return response.Success
}

func (s *scripted) mustAppend(h history, after, last, commit uint64) {
	s.t.Helper()
	if !s.append(h, after, last, commit) {
		s.t.Fatalf("entries %d to %d are rejected", after+1, last)
	}
}

// sendSnapshot sends one without asking whether it is needed.
func (s *scripted) sendSnapshot(request *raft.InstallSnapshotRequest, data io.Reader) error {
	var response raft.InstallSnapshotResponse
	if err := s.leader.NetworkTransport.InstallSnapshot("n2", "n2", request, &response, data); err != nil || response.Success {
		return err
	}
	return errSnapshotRejected
}

var errSnapshotRejected = errors.New("the snapshot is rejected")

func (s *scripted) awaitState(h history, index uint64) {
	s.t.Helper()
	rafttest.Eventually(s.t, fmt.Sprint("entry ", index, " to be applied"), func() bool { return s.machine.Index() >= index })
	if got, want := s.machine.state(), h.state(index); !bytes.Equal(got, want) {
		s.t.Fatalf("the machine has %s, want %s", got, want)
	}
}

// wantLogOf wants the log to have no entry that the leader's lacks.
func (s *scripted) wantLogOf(h history) {
	s.t.Helper()
	for index, term := range h {
		var l raft.Log
		if s.log.GetLog(uint64(index), &l) == nil && (l.Term != term || l.Type != raft.LogCommand) {
			s.t.Fatalf("the log has %+v, and the leader's an entry of term %d", l, term)
		}
	}
}
