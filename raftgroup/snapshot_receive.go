package raftgroup

import (
	"io"

	"github.com/hashicorp/raft"
)

// Installing returns the index of the snapshot that this replica is receiving from a leader or
// restoring, or 0.
func (g *Group) Installing() (index uint64) { return g.transport.installing.Load() }

// install has Raft install a leader's snapshot.
func (t *raftTransport) install(request *raft.InstallSnapshotRequest, data io.Reader) (any, error) {
	t.installing.Store(request.LastLogIndex)
	defer t.installing.Store(0)
	answered := make(chan raft.RPCResponse, 1) // so that a late answer finds room
	for toRaft := t.requests; ; toRaft = nil {
		select {
		case toRaft <- raft.RPC{Command: request, Reader: data, RespChan: answered}:
		case answer := <-answered:
			return answer.Response, answer.Error
		case <-t.stopped.Done():
			return nil, errNotOpen
		}
	}
}
