package node

import (
	"io"
	"runtime"

	"github.com/hashicorp/raft"
)

// replicaMachine is a replica's machine as Raft gets it.
type replicaMachine struct{ *replica }

// Apply implements [raft.FSM]. Every replica notes its digest at the same indexes.
func (m replicaMachine) Apply(l *raft.Log) any {
	result := m.machine.Apply(l)
	if m.halving.Load() {
		m.halving.Store(false)
		m.halved.Notify()
	}
	if l.Index%digestEvery == 0 {
		at := digestOf(m.machine)
		m.digests.note(m.self, at)
		m.digests.shared.Store(&at)
	}
	return result
}

// Snapshot implements [raft.FSM]. There is none after a split until a majority has the child: a replica that
// got it would skip the split, and never make the child.
func (m replicaMachine) Snapshot() (raft.FSMSnapshot, error) {
	if m.hasNewChild(m.node.core.Load()) {
		return nil, raft.ErrNothingNewToSnapshot
	}
	return m.machine.Snapshot()
}

// Restore implements [raft.FSM]. It frees the old state at once: the garbage collector does not know its size.
func (m replicaMachine) Restore(snapshot io.ReadCloser) error {
	defer runtime.GC()
	return m.machine.Restore(snapshot)
}
