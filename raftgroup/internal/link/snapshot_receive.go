package link

import (
	"context"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// Installing returns the index of the snapshot that is being received or restored, or 0.
func (t *Transport) Installing() (index uint64) { return t.installing.Load() }

// UnlessInstalling calls take and returns true, unless a snapshot is being installed. No installation
// begins before take has returned.
//
// A replica must not take a snapshot during one: Raft treats whichever ends last as the newest
// (raft v1.8.0, takeSnapshot).
func (t *Transport) UnlessInstalling(take func()) bool {
	if !t.snapshotting.tryLock() {
		return false
	}
	defer t.snapshotting.unlock()
	take()
	return true
}

// receiveSnapshot answers a leader that sends a snapshot.
func (t *Transport) receiveSnapshot(rpc raft.RPC, request *raft.InstallSnapshotRequest) {
	response, err := t.install(request, rpc.Reader)
	if t.stopped.Err() != nil {
		return // the stream ends, and Raft may still be reading it
	}
	_, _ = io.Copy(io.Discard, rpc.Reader) // or the rest would be read as requests; an error ends the stream
	rpc.Respond(response, err)
}

// install has Raft install a snapshot, unless this replica already has the snapshot's last entry.
//
// Raft installs every snapshot, however late or often it comes (raft v1.8.0, installSnapshot). That rolls
// the machine back, and deletes later entries that the leader counts as confirmed. A replica that has the
// last entry has all before it (Log Matching), and success tells the leader no more than that.
func (t *Transport) install(request *raft.InstallSnapshotRequest, data io.Reader) (*raft.InstallSnapshotResponse, error) {
	if err := t.admit(request); err != nil {
		return nil, err
	}
	senderWaits, cancel := context.WithTimeout(t.stopped, stallMax)
	defer cancel()
	for _, l := range []lock{t.snapshotting, t.turn} {
		if err := l.lock(senderWaits); err != nil {
			return nil, fmt.Errorf("the replica is busy: %w", err)
		}
		defer l.unlock()
	}
	has, err := ask[raft.AppendEntriesResponse](t.stopped, t.handOver, raft.RPC{Command: probeFor(request)})
	if err != nil {
		return nil, err
	}
	if has.Success || has.Term > request.Term {
		return &raft.InstallSnapshotResponse{Term: has.Term, Success: has.Success}, nil
	}
	if has.LastLog >= request.LastLogIndex {
		if err := t.truncateFor(request); err != nil {
			return nil, fmt.Errorf("dropping entries that conflict with a snapshot: %w", err)
		}
	}
	t.installing.Store(request.LastLogIndex)
	defer t.installing.Store(0)
	return ask[raft.InstallSnapshotResponse](t.stopped, t.handOver, raft.RPC{Command: request, Reader: data})
}

// probeFor returns an empty append that succeeds on a replica which has a snapshot's last entry, and
// tells it that this entry is committed.
func probeFor(s *raft.InstallSnapshotRequest) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: s.RPCHeader, Term: s.Term,
		PrevLogEntry: s.LastLogIndex, PrevLogTerm: s.LastLogTerm, LeaderCommitIndex: s.LastLogIndex,
	}
}
