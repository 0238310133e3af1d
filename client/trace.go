package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http/httptrace"
	"sync/atomic"
)

var errResending = errors.New("the request was sent, and then refused or cut off without a reply")

// attemptTrace is how far an attempt has come.
type attemptTrace struct {
	isWrite bool
	giveUp  context.CancelCauseFunc // ends the attempt

	connected atomic.Bool // the request may have been sent
	reused    atomic.Bool // on a connection that was kept alive
	written   atomic.Bool // its head, at least in part
	answered  atomic.Bool
	tcp       atomic.Pointer[net.TCPConn] // of a write
}

// traced returns the context for a request to a URL.
func (c *Client) traced(ctx context.Context, at int, trace *attemptTrace) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { trace.preventResending() },
		GotConn: func(info httptrace.GotConnInfo) {
			trace.preventResending()
			trace.connected.Store(true)
			trace.reused.Store(info.Reused)
			trace.discardOnClose(info.Conn)
		},
		WroteHeaders: func() { trace.written.Store(true) },
		GotFirstResponseByte: func() {
			trace.answered.Store(true)
			if tcp := trace.tcp.Load(); tcp != nil {
				_ = tcp.SetLinger(-1) // it fails only if the connection is closed
			}
			c.hear(at)
		},
	})
}

// preventResending ends an attempt whose write the transport is about to send again. Over HTTP/2, it does that with any
// request whose stream was refused, although HAProxy also refuses streams that it has forwarded.
func (t *attemptTrace) preventResending() {
	if t.isWrite && t.written.Load() {
		t.giveUp(errResending)
	}
}

// discardOnClose has a connection discard the unsent part of a write, if it is closed before the reply. The kernel would go
// on sending that for minutes.
func (t *attemptTrace) discardOnClose(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok && t.isWrite {
		_ = tcp.SetLinger(0) // it fails only if the connection is closed
		t.tcp.Store(tcp)
	}
}
