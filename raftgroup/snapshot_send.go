package raftgroup

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/failpoint"
)

// InstallSnapshot implements [raft.Transport], within [HostOptions.SnapshotRate].
func (t *raftTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	failpoint.Reach(failpoint.SnapshotOpened, t.name)
	return t.NetworkTransport.InstallSnapshot(id, target, args, resp, &outgoingSnapshot{transport: t, request: args, data: data})
}

// outgoingSnapshot is the data of a snapshot that is being sent.
type outgoingSnapshot struct {
	transport *raftTransport
	request   *raft.InstallSnapshotRequest
	data      io.Reader
	sent      int64
}

func (s *outgoingSnapshot) Read(p []byte) (int, error) {
	t := s.transport
	if toHalf := s.request.Size/2 - s.sent; toHalf > 0 {
		p = p[:min(int64(len(p)), toHalf)]
	} else if toHalf == 0 {
		failpoint.Reach(failpoint.SnapshotHalfSent, t.name)
	}
	n, err := s.data.Read(p)
	s.sent += int64(n)
	if t.host != nil {
		pause(t.stopped, t.host.sending.charge(n, time.Now()))
	}
	return n, err
}
