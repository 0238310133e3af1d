package raftgroup

import (
	"errors"
	"fmt"
	"math"

	"github.com/hashicorp/raft"
)

// Where the log meets the snapshot, one invariant holds: the log is empty, or begins right after the
// snapshot, or has the snapshot's last entry. So whatever it has up to there is committed.

// covered returns the index up to which the log may lack entries. All of those are committed.
func (t *raftTransport) covered() uint64 {
	return min(t.snapshots.Covered(), t.raft.Load().AppliedIndex()) // it may be stored and not restored
}

// skipCovered takes out of a request what it says about entries up to an index that is committed here.
//
// Raft looks for them in its log, and rejects the request if only its snapshot has them (raft v1.8.0,
// appendEntries). One repeated request is enough: the leader goes further back, and never finds a match.
//
// There is nothing to compare. Raft still rejects a leader of an earlier term, and any other has every
// entry that is committed here (Leader Completeness).
func skipCovered(a *raft.AppendEntriesRequest, covered uint64) {
	if a.PrevLogEntry > covered {
		return
	}
	a.LeaderCommitIndex = min(a.LeaderCommitIndex, a.PrevLogEntry+uint64(len(a.Entries)))
	for len(a.Entries) > 0 && a.Entries[0].Index <= covered {
		a.Entries = a.Entries[1:]
	}
	a.PrevLogEntry, a.PrevLogTerm = 0, 0
}

// logMarker is the type of the entries of [raftTransport.truncateFor]. They are never stored or sent.
const logMarker raft.LogType = math.MaxUint8

// truncateFor has Raft drop its entries from a snapshot's index on. The entry
// there must be of another term than the snapshot's: then none of them can ever be committed.
// The caller holds turn.
//
// Raft empties the log when it installs a snapshot, but remembers where the log ended (raft v1.8.0,
// installSnapshot). If that is not before the snapshot's end, it looks for the deleted entries ever after.
// Only an append changes what it remembers: it truncates at the first marker, which conflicts, and takes
// the second for its last entry, which is true.
func (t *raftTransport) truncateFor(s *raft.InstallSnapshotRequest) error {
	var last raft.Log // stays zero if no entry is left
	if err := t.store.GetLog(s.LastLogIndex-1, &last); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	request := &raft.AppendEntriesRequest{RPCHeader: s.RPCHeader, Term: s.Term, Entries: []*raft.Log{
		{Type: logMarker, Index: s.LastLogIndex, Term: s.LastLogTerm},
		{Type: logMarker, Index: last.Index, Term: last.Term},
	}}
	response, err := ask[raft.AppendEntriesResponse](t.stopped, t.handOver, raft.RPC{Command: request})
	if err == nil && !response.Success {
		return fmt.Errorf("refused in term %d", response.Term)
	}
	return err
}

// raftLog is the log as Raft gets it.
type raftLog struct {
	raft.LogStore
	transport *raftTransport
}

// StoreLog implements [raft.LogStore].
func (l raftLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements [raft.LogStore].
func (l raftLog) StoreLogs(logs []*raft.Log) error {
	if logs[0].Type == logMarker {
		return nil
	}
	l.transport.quiet.appended(logs[len(logs)-1].Index)
	return l.LogStore.StoreLogs(logs)
}

// IsMonotonic implements [raft.MonotonicLogStore], so that Raft empties the log when it installs a
// snapshot. Otherwise it keeps entries that were never committed, and as a leader sends them on.
func (raftLog) IsMonotonic() bool { return true }
