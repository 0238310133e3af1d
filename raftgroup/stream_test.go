package raftgroup

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/disk"
	"headcount/raftgroup/internal/rafttest"
)

// stallMax is how long a peer may freeze before its stream ends, as the package promises.
const stallMax = 5 * time.Second

// freezeSnapshot begins to send a snapshot, and sends none of its data.
func (s *scripted) freezeSnapshot(h history) {
	request, _ := h.snapshot(h.last())
	data, sender := io.Pipe()
	var sending sync.WaitGroup
	sending.Go(func() { _ = s.sendSnapshot(request, data) })
	s.t.Cleanup(func() { sender.CloseWithError(io.ErrClosedPipe); sending.Wait() })
	rafttest.Eventually(s.t, "the snapshot to begin", func() bool {
		files, _ := filepath.Glob(filepath.Join(s.options.Dir, s.options.Name, disk.SnapshotsDir, "*.tmp"))
		return len(files) > 0 && s.Installing() == h.last()
	})
}

func TestAFrozenSenderDoesNotHoldItsReceiver(t *testing.T) {
	testenv.Timed(t)
	s, h := startScripted(t, LogInWAL), seeded().then(seedIndex, 20)
	s.mustAppend(h, seedIndex, 10, 10)
	s.awaitState(h, 10)
	s.freezeSnapshot(h)
	began := time.Now()
	if s.snapshot(t.Context()); s.snapshots.Covered() != seedIndex || !s.snapshotWanted.Load() {
		t.Error("the replica's own snapshot was not put off")
	}
	s.mustAppend(h, 10, 20, 20)
	if took := time.Since(began); took > 2*stallMax-time.Second || s.Installing() != 0 {
		t.Errorf("it goes on after %v, and is installing snapshot %d", took, s.Installing())
	}
}

func TestCloseDoesNotWaitForAFrozenSender(t *testing.T) {
	testenv.Timed(t)
	s := startScripted(t, LogInWAL)
	s.freezeSnapshot(seeded().then(seedIndex, 20))
	s.group.all = nil
	_ = rafttest.Within(t, stallMax-time.Second, "closing", func() error { s.close(t); return nil })
}

// largeSnapshot is more than sockets hold.
func largeSnapshot(h history) (*raft.InstallSnapshotRequest, io.Reader) {
	request, _ := h.snapshot(h.last())
	request.Size = 64 << 20
	return request, io.LimitReader(bytes.NewReader(make([]byte, request.Size)), request.Size) // no io.WriterTo, like what a leader sends
}

func TestARejectedSnapshotIsReadToItsEnd(t *testing.T) {
	t.Parallel()
	s := startScripted(t, LogInWAL)
	s.mustAppend(seeded().then(seedIndex, 10), seedIndex, 10, 0)
	if err := s.sendSnapshot(largeSnapshot(seeded())); !errors.Is(err, errSnapshotRejected) {
		t.Errorf("the sender does not learn of the newer term: %v", err)
	}
}

func TestASnapshotWaitsForItsReceiverAndIsSentOnlyIfNeeded(t *testing.T) {
	t.Parallel()
	s, h := startScripted(t, LogInWAL), seeded().then(seedIndex, 20)
	s.mustAppend(h, seedIndex, 20, 0)
	s.close(t)
	request, _ := h.snapshot(15)
	var response raft.InstallSnapshotResponse
	sent := make(chan error, 1)
	go func() {
		sent <- s.leader.InstallSnapshot("n2", "n2", request, &response, iotest.ErrReader(errors.New("it is read")))
	}()
	s.start()
	if err := <-sent; err != nil || !response.Success {
		t.Errorf("%+v, %v", response, err)
	}
}

func TestARestoreMayOutlastTheStream(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := startScripted(t, LogInWAL)
	s.machine.mu.Lock()
	time.AfterFunc(stallMax+time.Second, s.machine.mu.Unlock)
	request, data := seeded().then(seedIndex, 20).snapshot(20)
	var response raft.InstallSnapshotResponse
	if err := s.leader.InstallSnapshot("n2", "n2", request, &response, data); err != nil || !response.Success {
		t.Errorf("%+v, %v", response, err)
	}
}

func TestADeposedLeaderEndsItsSnapshot(t *testing.T) {
	t.Parallel()
	g := noReplicas(t, testLogger(t))
	g.snapshotRate = 32 << 10 // two minutes for this one
	leader := g.seed("n1", "n2").all[0]
	leader.mustApply(t, strings.Repeat("x", 4<<20))
	leader.snapshot(t.Context())
	receiver := g.run(g.hosted("n3"))
	g.all = append(g.all, receiver)
	must(t, leader.AddNonvoter(t.Context(), "n3"))
	rafttest.Eventually(t, "the snapshot to begin", func() bool { return receiver.Installing() > 0 })
	rafttest.Eventually(t, "another leader", func() bool { return leader.TransferLeadership(t.Context(), "") == nil || !leader.IsLeader() })
	rafttest.Eventually(t, "the receiver to follow it", func() bool { return receiver.machine.Index() > seedIndex })
}

func TestAVoteIsNotLostOnADeadStream(t *testing.T) {
	t.Parallel()
	s := startScripted(t, LogInWAL)
	vote := func() error {
		return s.leader.RequestVote("n2", "n2", &raft.RequestVoteRequest{RPCHeader: rafttest.Header("n1")}, new(raft.RequestVoteResponse))
	}
	preVote := func() error {
		return s.leader.RequestPreVote("n2", "n2", &raft.RequestPreVoteRequest{RPCHeader: rafttest.Header("n1"), Term: 1}, new(raft.RequestPreVoteResponse))
	}
	for _, request := range []func() error{vote, vote, preVote} {
		must(t, request())
		s.end()
		<-s.ended
		must(t, s.Close())
		var err error
		s.Group, err = Open(s.options) // on the same port
		must(t, err)
	}
}
