package link

import (
	"bytes"
	"errors"
	"io"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
	"headcount/transport"
)

func TestHalfARequestEndsItsStream(t *testing.T) {
	t.Parallel()
	ln := rafttest.Listen(t)
	standalone(t, t.Context(), ln, "n2", nil)
	port := rafttest.NewPort("n1", rafttest.Listen(t), nil)
	defer port.Close()
	streams, err := port.Group(1)
	must(t, err)
	conn, err := streams.Dial(raft.ServerAddress(transport.To("n2", ln.Addr().String())), rpcTimeout)
	must(t, err)
	defer conn.Close()
	_, err = conn.Write([]byte{0}) // the type of an append
	must(t, errors.Join(err, conn.SetDeadline(time.Now().Add(4*stallMax))))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the stream has not ended: %v", err)
	}
}

func TestAFrozenReceiverDoesNotHoldItsSender(t *testing.T) {
	t.Parallel()
	ln := rafttest.Listen(t)
	standalone(t, t.Context(), ln, "n2", nil) // nobody takes its requests
	sender := standalone(t, t.Context(), rafttest.Listen(t), "n1", ln.Addr())
	request := &raft.InstallSnapshotRequest{Size: 64 << 20}                           // more than sockets hold
	data := io.LimitReader(bytes.NewReader(make([]byte, request.Size)), request.Size) // no io.WriterTo, like an outgoingSnapshot
	err := rafttest.Within(t, 4*stallMax, "giving up", func() error {
		return sender.NetworkTransport.InstallSnapshot("n2", "n2", request, new(raft.InstallSnapshotResponse), data)
	})
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error(err)
	}
}
