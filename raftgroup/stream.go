package raftgroup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"headcount/transport"
)

const (
	// stallMax bounds how long a peer may pause within a request or a snapshot. The [throttle] pauses a
	// sender for two seconds at most: at the lowest rate, with 64 snapshots on their way.
	stallMax = 5 * time.Second

	// idleMax bounds how long a stream waits for the next request. Its other end then has to [redial].
	idleMax = 10 * time.Minute
)

// streamLayer makes streams that notice a cut in the network. When the group stops it ends them, and
// attempts to open one: Raft would wait for them first, for rpcTimeout where a peer is silent.
//
// During a cut TCP waits twice as long after each attempt to send, and goes on waiting when the
// network is back. So a stream ends after silenceMax without an acknowledgement, and so does an
// attempt to connect; the next attempt then finds the network back.
type streamLayer struct {
	*transport.StreamLayer
	stopped context.Context
}

// Dial implements [raft.StreamLayer].
func (l streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := l.DialContext(l.stopped, address, min(timeout, silenceMax))
	if err != nil {
		return nil, err
	}
	if tcp, ok := socketOf(conn).(*net.TCPConn); ok { // probes, for when a reply is awaited and nothing is on its way there
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: silenceMax, Interval: silenceMax})
	}
	setSilenceMax(conn, silenceMax)
	return l.untilStopped(conn), nil
}

func (l streamLayer) untilStopped(conn net.Conn) stream {
	return stream{conn, context.AfterFunc(l.stopped, func() { _ = conn.Close() })}
}

// socketOf returns what is below TLS.
func socketOf(conn net.Conn) net.Conn {
	if secured, ok := conn.(interface{ NetConn() net.Conn }); ok {
		return secured.NetConn()
	}
	return conn
}

type stream struct {
	net.Conn
	forget func() bool
}

var errDeadStream = errors.New("the stream has ended")

func (s stream) Read(p []byte) (int, error)  { return markDead(s.Conn.Read(p)) }
func (s stream) Write(p []byte) (int, error) { return markDead(s.Conn.Write(p)) }

// markDead tells the errors of a stream from a peer's being late, for [redial].
func markDead(n int, err error) (int, error) {
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("%w: %w", errDeadStream, err)
	}
	return n, err
}

func (s stream) Close() error {
	s.forget()
	return s.Conn.Close()
}

// ReadFrom implements [io.ReaderFrom]. Raft sends only snapshots by it, under one deadline of eleven
// hours per GiB. Here each write gets stallMax, and so does the reply.
func (s stream) ReadFrom(snapshot io.Reader) (int64, error) {
	setSilenceMax(s.Conn, 0) // a follower whose disk is slow may take nothing for longer than that
	n, err := io.Copy(deadlineWriter{s.Conn}, snapshot)
	return n, cmp.Or(err, s.SetReadDeadline(time.Now().Add(stallMax)))
}

// deadlineWriter gives each write stallMax.
type deadlineWriter struct{ conn net.Conn }

func (w deadlineWriter) Write(p []byte) (int, error) {
	_ = w.conn.SetWriteDeadline(time.Now().Add(stallMax)) // if that fails, so does the write
	return w.conn.Write(p)
}

// Accept implements [raft.StreamLayer].
func (l streamLayer) Accept() (net.Conn, error) {
	conn, err := l.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &acceptedStream{stream: l.untilStopped(conn)}, nil
}

// acceptedStream is the end of a stream that answers. Raft sets no deadline there, and reads a snapshot
// in its main loop, which meanwhile does not vote (raft v1.8.0, installSnapshot). Ending a stream is
// always safe: to Raft it is a lost message. Reads and writes take turns, as there is no pipeline.
type acceptedStream struct {
	stream
	inRequest bool // something was read since the last reply
}

func (s *acceptedStream) Read(p []byte) (int, error) {
	limit := idleMax
	if s.inRequest {
		limit = stallMax
	}
	_ = s.SetReadDeadline(time.Now().Add(limit)) // if that fails, so does the read
	n, err := s.Conn.Read(p)
	if err != nil {
		_ = s.Close() // or Raft would wait again, to discard the rest of a snapshot
		if !s.inRequest {
			err = io.EOF // nothing is lost, so Raft need not log it
		}
	}
	s.inRequest = true
	return n, err
}

func (s *acceptedStream) Write(p []byte) (int, error) {
	s.inRequest = false
	return deadlineWriter{s.Conn}.Write(p)
}

// redial makes a call, and repeats it while it fails on a dead stream. Raft notices that a pooled stream
// has ended only when it uses it, and each would cost a candidate an election timeout. All requests of
// Raft may be delivered twice.
func redial(call func() error) error {
	err := call()
	for i := 0; i < pooledStreams && isDeadStream(err); i++ {
		err = call()
	}
	return err
}

func isDeadStream(err error) bool {
	if coded, ok := err.(interface{ Cause() error }); ok { // Raft's codec has no Unwrap
		err = coded.Cause()
	}
	return errors.Is(err, errDeadStream)
}
