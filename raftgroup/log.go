package raftgroup

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/failpoint"
	"headcount/raftgroup/internal/logstore"
)

// LogStoreKind says what kind of store a group's log is in.
type LogStoreKind string

// The kinds.
const (
	LogInBolt = LogStoreKind(logstore.Bolt) // in the file that has Raft's term and vote too
	LogInWAL  = LogStoreKind(logstore.WAL)  // in segment files beside it
)

// writeBehindLog has a leader write its commands to disk while the followers write them too, so that a
// round of Raft takes one sync and not two (Ongaro, "Consensus: Bridging Theory and Practice", 2014,
// section 10.2.1).
//
// hashicorp/raft writes an entry, counts the leader among those that have it, and only then sends it.
// So a leader's log accepts commands at once and writes them in the background. Raft may then consider
// an entry committed that is on the disks of no majority yet. Nobody acts on such an entry before it is
// durable on the leader:
//
//   - The leader's machine does not apply it, so no write is acknowledged and no snapshot has it
//     ([durableMachine]).
//   - Followers are not told that it is committed, so they do not apply it either ([link.Transport]).
//
// So whatever is applied anywhere is on the disks of a majority that includes the leader.
//
// All other entries are written before the store returns, after any that are still waiting. A follower
// confirms what it stores. Of Raft's own entries, a new leader's first one commits those of earlier
// terms, and a configuration takes effect when it is stored.
//
// A leader that has stepped down may confirm an entry that is still waiting: the next leader sends it
// again, and Raft finds it in its cache. That commits nothing. A leader commits only through an entry
// of its own term, and storing that entry waits for all before it.
type writeBehindLog struct {
	*logstore.Store
	group *Group
}

// StoreLog implements [raft.LogStore].
func (l writeBehindLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements [raft.LogStore].
func (l writeBehindLog) StoreLogs(logs []*raft.Log) error {
	if r := l.group.running.Load(); r != nil && r.State() == raft.Leader && areCommands(logs) {
		l.StoreBehind(logs)
		return nil
	}
	return l.Store.StoreLogs(logs)
}

func areCommands(logs []*raft.Log) bool {
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			return false
		}
	}
	return len(logs) > 0
}

// durableMachine is a machine that applies nothing before it is durable here, see [writeBehindLog].
type durableMachine struct {
	raft.FSM
	group *Group
}

// Apply implements [raft.FSM].
func (m durableMachine) Apply(l *raft.Log) any {
	m.group.store.Wait(l.Index)
	m.group.store.Commit(logstore.Position{Index: l.Index, Term: l.Term})
	began := time.Now()
	m.group.applying.Store(l.Index)
	defer m.group.applying.Store(0)
	defer m.group.applied.add(l, began)
	defer m.group.applies.Since(began)
	return m.FSM.Apply(l)
}

// Restore implements [raft.FSM].
func (m durableMachine) Restore(snapshot io.ReadCloser) error {
	if m.group.running.Load() != nil { // Raft has started, so the snapshot comes from a leader
		failpoint.Reach(failpoint.SnapshotStored, m.group.Name())
		defer failpoint.Reach(failpoint.SnapshotRestored, m.group.Name())
		if err := m.group.noteSnapshot(); err != nil {
			return err
		}
	}
	err := m.FSM.Restore(snapshot)
	if err == nil {
		total, _ := m.group.applied.sinceSnapshot()
		m.group.applied.cover(total)
	}
	return err
}
