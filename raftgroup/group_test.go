package raftgroup

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// What one machine shows, the next linearizable read shows too, whichever node is asked: a
// follower may have applied what the leader has not.
func TestLastCommandIsNoLowerThanWhatAnyMachineHas(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, 3).all[0]
	want := g.mustApply(t, "x")
	if err := g.raft.Barrier(time.Second).Error(); err != nil { // an entry that reaches no machine
		t.Fatal(err)
	}
	if index, err := g.LastCommand(func() uint64 { return 0 }); err != nil || index != want {
		t.Errorf("the leader whose machine has applied nothing answers %d (%v), want %d", index, err, want)
	}
	if index, err := g.LastCommand(g.machine.Index); err != nil || index != want {
		t.Errorf("the leader answers %d (%v), want %d", index, err, want)
	}
	// A snapshot may end with an entry that reaches no machine, and its log begins after it.
	restored := &Group{raft: g.raft, store: g.store, log: raft.NewInmemStore()}
	if index, err := restored.LastCommand(g.machine.Index); err != nil || index != want {
		t.Errorf("without a log the leader answers %d (%v), want %d", index, err, want)
	}
}

// What followers are told passes through AppendEntries, which a pipeline would go around.
func TestRaftUsesNoPipeline(t *testing.T) {
	t.Parallel()
	var log syncBuffer
	g := startReplicasLogging(t, 3, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	for range 10 {
		g.all[0].mustApply(t, "x")
	}
	g.awaitSame(0)
	if text := log.String(); !strings.Contains(text, "entering leader state") || strings.Contains(text, "pipelin") {
		t.Errorf("Raft's log tells of a pipeline, or of no leader:\n%s", text)
	}
	if _, err := g.all[0].Group.transport.AppendEntriesPipeline("n2", ""); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("a pipeline: %v", err)
	}
}

type syncBuffer struct {
	mu sync.Mutex
	bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Buffer.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Buffer.String()
}
