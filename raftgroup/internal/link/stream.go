package link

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
	// sender for at most two seconds, which takes the lowest rate and 64 snapshots at once.
	stallMax = 5 * time.Second

	// idleMax bounds how long a stream waits for the next request. Its other end then has to [redial].
	idleMax = 10 * time.Minute
)

// streamLayer makes streams that notice a cut in the network. When the group stops, it ends all streams
// and all attempts to open one. Raft would wait for them, for rpcTimeout if a peer is silent.
//
// During a cut, TCP doubles its wait after each retransmission, and may still be waiting long after the
// network is back. So a stream ends after silenceMax without an acknowledgement, and so does an attempt
// to connect. The next attempt then finds the network back.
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
	if tcp, ok := socketOf(conn).(*net.TCPConn); ok { // probes notice a cut while a reply is awaited and nothing is sent
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: silenceMax, Interval: silenceMax})
	}
	setSilenceMax(conn, silenceMax)
	return l.untilStopped(conn), nil
}

func (l streamLayer) untilStopped(conn net.Conn) stream {
	return stream{conn, context.AfterFunc(l.stopped, func() { _ = conn.Close() })}
}

// socketOf returns the connection below TLS, if there is TLS.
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

// markDead marks every error but a timeout as the end of the stream, for [redial].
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

// ReadFrom implements [io.ReaderFrom]. Raft uses it only to send snapshots, under a single deadline of
// eleven hours per GiB. Here each write gets stallMax, and so does the reply.
func (s stream) ReadFrom(snapshot io.Reader) (int64, error) {
	setSilenceMax(s.Conn, 0) // a follower whose disk is slow may read nothing for longer than silenceMax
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

// acceptedStream is the answering end of a stream. Raft sets no deadline there, and it reads a snapshot
// in its main loop, which meanwhile cannot vote (raft v1.8.0, installSnapshot). Ending a stream is always
// safe, because to Raft it is a lost message. Reads and writes alternate, as there is no pipeline.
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
// has ended only when it uses it, and each such stream would cost a candidate an election timeout. Every
// request of Raft may safely be delivered twice.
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
