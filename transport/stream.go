package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// StreamLayer carries one group's Raft streams. It implements
// [raft.StreamLayer]; close it through the NetworkTransport that uses it.
type StreamLayer struct {
	transport *Transport
	group     uint32
	incoming  chan net.Conn // unbuffered: Raft accepts at once, or is closing
	closed    chan struct{}
	closeOnce sync.Once
}

var _ raft.StreamLayer = (*StreamLayer)(nil)

// Group opens the stream layer of a Raft group. It returns an error if the group is open already. Streams to a group that is
// not open are refused.
func (t *Transport) Group(group uint32) (*StreamLayer, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.groups[group] != nil {
		return nil, fmt.Errorf("group %d is open already", group)
	}
	s := &StreamLayer{transport: t, group: group, incoming: make(chan net.Conn), closed: make(chan struct{})}
	t.mu.groups[group] = s
	return s, nil
}

func (t *Transport) openGroup(group uint32) (*StreamLayer, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.mu.groups[group]
	if s == nil {
		return nil, fmt.Errorf("group %d is not open on this node", group)
	}
	return s, nil
}

func (s *StreamLayer) deliver(conn net.Conn) {
	select {
	case s.incoming <- conn:
	case <-s.closed:
		_ = conn.Close()
	case <-s.transport.ctx.Done():
		_ = conn.Close()
	}
}

// Accept implements [net.Listener]: it waits for the group's next incoming stream. It returns [net.ErrClosed] once the layer
// or the transport is closed.
func (s *StreamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.incoming:
		return conn, nil
	case <-s.closed:
		return nil, net.ErrClosed
	case <-s.transport.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements [net.Listener]: the layer accepts no more streams. Streams that were accepted stay open, for Raft to close.
func (s *StreamLayer) Close() error {
	s.closeOnce.Do(func() {
		close(s.closed)
		s.transport.mu.Lock()
		delete(s.transport.mu.groups, s.group)
		s.transport.mu.Unlock()
	})
	return nil
}

// Addr implements [net.Listener]: it returns the address of the transport's listener.
func (s *StreamLayer) Addr() net.Addr { return s.transport.config.Listener.Addr() }

// Dial implements [raft.StreamLayer]: it opens a stream to the same group on another node. The address must come from [To].
func (s *StreamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.DialContext(s.transport.ctx, to, timeout)
}

// DialContext is like [StreamLayer.Dial], but also gives up when ctx ends.
func (s *StreamLayer) DialContext(ctx context.Context, to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	select {
	case <-s.closed:
		return nil, errors.New("group is closed")
	default:
	}
	conn, w, err := s.transport.dial(ctx, string(to), header{carries: carriesRaft, group: s.group}, timeout)
	if err != nil || w.relay == "" {
		return conn, err
	}
	return &relayedStream{Conn: conn, way: w, forget: context.AfterFunc(w.inUse, func() {
		if context.Cause(w.inUse) != errLinkBack {
			abort(conn)
		}
	})}, nil
}

// relayedStream is a Raft stream in a tunnel. It is aborted when its way fails, since the kernel
// notices neither a frozen relay nor a cut behind it. When the direct link is back, it finishes the
// exchange under way, which may be a snapshot, and refuses the next: Raft then dials again.
type relayedStream struct {
	net.Conn
	way      *way
	forget   func() bool
	answered atomic.Bool // the next Write begins an exchange
}

func (s *relayedStream) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if n > 0 {
		s.answered.Store(true)
	}
	return n, err
}

func (s *relayedStream) Write(p []byte) (int, error) {
	if s.answered.Swap(false) && s.way.inUse.Err() != nil {
		_ = s.Close()
		return 0, context.Cause(s.way.inUse)
	}
	return s.Conn.Write(p)
}

func (s *relayedStream) Close() error {
	s.forget()
	return s.Conn.Close()
}

// NetConn returns the socket to the relay.
func (s *relayedStream) NetConn() net.Conn { return socketOf(s.Conn) }
