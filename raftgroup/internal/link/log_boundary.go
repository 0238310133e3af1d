package link

import (
	"errors"
	"fmt"
	"math"

	"github.com/hashicorp/raft"
)

// Invariant: the log is empty, or begins right after the snapshot, or has the snapshot's last entry.
// So whatever the log has up to the snapshot's end is committed.

// covered returns the index up to which the log may lack entries. All of those are committed.
func (t *Transport) covered() uint64 {
	return min(t.options.Snapshots.Covered(), t.raft.Load().AppliedIndex()) // a snapshot may be stored and not restored
}

// skipCovered removes from a request all that concerns entries up to covered, which are committed here.
//
// Raft looks for those entries in its log, and rejects the request if only its snapshot has them
// (raft v1.8.0, appendEntries). One repeated request is enough to cause that. The leader then goes further
// and further back, and never finds a match.
//
// The comparison can be skipped safely. Raft still rejects a leader of an earlier term, and any other
// leader has every entry that is committed here (Leader Completeness).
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

// logMarker is the type of the entries of [Transport.truncateFor]. They are never stored or sent.
const logMarker raft.LogType = math.MaxUint8

// truncateFor has Raft drop its entries from a snapshot's index on. The entry at that index must be of
// another term than the snapshot's, so that none of them can ever be committed. The caller holds turn.
//
// Raft empties the log when it installs a snapshot, but remembers where the log ended (raft v1.8.0,
// installSnapshot). If that is at or after the snapshot's end, it looks for the deleted entries from then
// on. Only an append changes what it remembers, so it gets one with two markers. The first conflicts, and
// Raft truncates the log there. Raft takes the second for its last entry, and that is correct.
func (t *Transport) truncateFor(s *raft.InstallSnapshotRequest) error {
	var last raft.Log // stays zero if no entry is left
	if err := t.options.Log.GetLog(s.LastLogIndex-1, &last); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	request := &raft.AppendEntriesRequest{RPCHeader: s.RPCHeader, Term: s.Term, Entries: []*raft.Log{
		{Type: logMarker, Index: s.LastLogIndex, Term: s.LastLogTerm},
		{Type: logMarker, Index: last.Index, Term: last.Term},
	}}
	response, err := ask[raft.AppendEntriesResponse](t.stopped, t.handOver, raft.RPC{Command: request})
	if err == nil && !response.Success {
		return fmt.Errorf("the request to truncate the log was refused in term %d", response.Term)
	}
	return err
}

// WrapLog returns the log that Raft must be given. Through it the transport learns of every append, and
// keeps its markers out of the log. A cache belongs below it.
func (t *Transport) WrapLog(log raft.LogStore) raft.LogStore { return raftLog{log, t} }

type raftLog struct {
	raft.LogStore
	transport *Transport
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
