package fsm

import (
	"io"
	"slices"
)

// Freeze takes a snapshot for others than Raft. write, which may be called once, writes what [Machine.Restore]
// reads. release must be called afterwards.
func (m *Machine) Freeze() (write func(io.Writer) error, release func()) {
	s := m.snapshot(m.WritesOlder())
	return s.writeTo, s.Release
}

// Fork makes this the first state of another cluster, whose log goes on after index. The shards may have come
// differently far, so of the replacements it remembers only whether it has the pending one. Nobody else may use
// the machine.
func (m *Machine) Fork(incarnation [16]byte, index, pendingReplacement uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	st := m.mu.state
	m.config.Incarnation = incarnation
	st.outbox.reach, st.outbox.copying = st.index, 0 // PostgreSQL may have all of the old log, whose terms are over
	st.index = index
	if st.replaced = min(st.replaced, pendingReplacement); st.replaced < pendingReplacement {
		st.replaced = 0
	}
	m.publish()
}

// OutboxLast returns the index of the last entry that had rows for PostgreSQL, 0 if none had.
func (m *Machine) OutboxLast() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.outbox.last()
}

// LimitOutboxAfter lowers [Machine.OutboxAfter] to what the parents can still deliver: last has the
// [Machine.OutboxLast] of all shards with lower numbers. A parent that is recovered from a lagging replica has lost
// the rest. It changes the digest, so it is only for the state that [Machine.Fork] is called on next.
func (m *Machine) LimitOutboxAfter(last []uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := &m.mu.state.lineage
	l.cuts = slices.Clone(l.cuts)
	for i, c := range l.cuts[:l.inherited] {
		if int(c.parent) < len(last) {
			l.cuts[i].owed = min(c.owed, last[c.parent])
		}
	}
}
