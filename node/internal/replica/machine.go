package replica

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"headcount/cluster"
	"headcount/fsm"
)

// outboxBlockBytes is what the outbox of a shard charges, drops and spools at once, some
// 2,000 memberships. It is part of what replicas agree on and must never change.
const outboxBlockBytes = 64 << 10

// A leader whose disk does not take its outbox refuses writes once memory has floodFactor times what
// it should keep, and floodBytesMin at least: a single entry may have a quarter of a megabyte.
const (
	floodFactor   = 4
	floodBytesMin = 64 << 20
)

// NewMachine returns an empty state machine for a shard. bytes is how much of the outbox it keeps in memory; 0 means all
// of it.
func NewMachine(birth cluster.Birth, shard uint32, spoolDir string, bytes int64) (*fsm.Machine, error) {
	config := fsm.Config{
		Shard: shard, HashKey: [16]byte(birth.HashKey), BucketSeconds: birth.BucketSeconds, Born: birth.At,
		BlockBytes: outboxBlockBytes,
	}
	if _, err := hex.Decode(config.Incarnation[:], []byte(cmp.Or(birth.SnapshotTag, birth.Incarnation))); err != nil {
		return nil, fmt.Errorf("incarnation: %w", err)
	}
	machine := fsm.New(config)
	if bytes > 0 {
		machine.UseSpool(fsm.Spool{Dir: spoolDir, MemoryBytes: bytes, FloodBytes: max(floodFactor*bytes, floodBytesMin)})
	}
	return machine, nil
}

// replicaMachine is a replica's machine as Raft gets it.
type replicaMachine struct{ *Replica }

// Apply implements [raft.FSM]. Every replica notes its digest at the same indexes.
func (m replicaMachine) Apply(l *raft.Log) any {
	if m.isVacant() {
		return nil
	}
	began := time.Now()
	result := m.Machine.Apply(l)
	m.applying.Add(int64(time.Since(began)))
	if m.halving.Load() {
		m.halving.Store(false)
		m.halved.Notify()
	}
	if l.Index%digestEvery == 0 {
		at := digestOf(m.Machine.Stats())
		m.digests.note(m.Self, at)
		m.digests.shared.Store(&at)
	}
	m.tellOwner()
	return result
}

// tellOwner wakes the readers for whom an entry may make a difference.
func (m replicaMachine) tellOwner() {
	if shape := m.Machine.Shape(); shape != m.shape || !m.answers.Load() && m.hasReachedFreshMark() {
		m.shape = shape
		m.owner.Changed()
	} else {
		m.owner.Advanced()
	}
}

// Snapshot implements [raft.FSM]. No snapshot is taken after a split until a majority has the child: a replica that got it
// would skip the split, and never make the child.
func (m replicaMachine) Snapshot() (raft.FSMSnapshot, error) {
	if m.isVacant() || m.hasNewChild(m.Document.Stored()) {
		return nil, raft.ErrNothingNewToSnapshot
	}
	return m.Machine.PacedSnapshot(), nil
}
