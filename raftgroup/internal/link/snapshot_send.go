package link

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/failpoint"
	"headcount/internal/wait"
)

// InstallSnapshot implements [raft.Transport], within [HubOptions.SnapshotRate].
//
// It first asks whether the follower needs the snapshot ([probeFor]). The question waits for a follower
// that is down, where Raft would read the whole snapshot for each attempt and back off for up to ten
// seconds. It asks again if the reply to the snapshot is late, because restoring a large one takes longer
// than a stream waits.
func (t *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	probe := func() (settled bool, err error) {
		var has raft.AppendEntriesResponse
		err = t.sendUntilAnswered(id, target, probeFor(args), &has)
		*resp = raft.InstallSnapshotResponse{Term: has.Term, Success: has.Success}
		return err == nil && (has.Success || has.Term > args.Term), err
	}
	if settled, err := probe(); settled || err != nil {
		return err
	}
	failpoint.Reach(failpoint.SnapshotOpened, t.options.Name)
	snapshot := &outgoingSnapshot{transport: t, request: args, data: data}
	err := t.NetworkTransport.InstallSnapshot(id, target, args, resp, snapshot)
	if err != nil && snapshot.sent == args.Size {
		if settled, _ := probe(); settled { // otherwise the first error says more
			return nil
		}
	}
	return err
}

// outgoingSnapshot is the data of a snapshot that is being sent.
type outgoingSnapshot struct {
	transport *Transport
	request   *raft.InstallSnapshotRequest
	data      io.Reader
	sent      int64
}

func (s *outgoingSnapshot) Read(p []byte) (int, error) {
	t := s.transport
	if !t.leads(s.request.Term) {
		return 0, raft.ErrNotLeader // the receiver neither votes nor follows another leader until this ends
	}
	if toHalf := s.request.Size/2 - s.sent; toHalf > 0 {
		p = p[:min(int64(len(p)), toHalf)]
	} else if toHalf == 0 {
		failpoint.Reach(failpoint.SnapshotHalfSent, t.options.Name)
	}
	n, err := s.data.Read(p)
	s.sent += int64(n)
	if t.options.Hub != nil {
		wait.Pause(t.stopped, t.options.Hub.sending.charge(n, time.Now()))
	}
	return n, err
}
