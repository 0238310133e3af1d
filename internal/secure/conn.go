package secure

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// handshakeRecord is the first byte of TLS, and of neither HTTP nor the peer protocol.
const handshakeRecord = 0x16

// conn is a connection that speaks TLS or plain text. An accepted connection finds out which at its first Read, under that call's
// deadline.
//
// Close closes the socket and sends no alert, for which it might have to wait. Both protocols tell by
// themselves where a message ends.
type conn struct {
	net.Conn

	config *tls.Config
	judge  func(handshake error) error // called for an accepted connection once its protocol is known; may be nil
	closed func()                      // may be nil
	wire   io.ReadWriter               // see [conn.Intercept]; nil: Conn

	begin sync.Once
	err   error
	first []byte                   // was read to find out, and is to be read again
	tls   atomic.Pointer[tls.Conn] // nil: plain text, or not known yet
}

func (c *conn) Read(p []byte) (int, error) {
	if c.begin.Do(c.sniff); c.err != nil {
		return 0, c.err
	}
	if t := c.tls.Load(); t != nil {
		return t.Read(p)
	}
	return socket{c}.Read(p)
}

func (c *conn) sniff() {
	if c.tls.Load() != nil {
		return // it was dialled
	}
	c.first = make([]byte, 1)
	if _, c.err = io.ReadFull(c.below(), c.first); c.err != nil {
		return
	}
	if c.first[0] == handshakeRecord {
		t := tls.Server(socket{c}, c.config)
		c.err = t.Handshake()
		c.tls.Store(t)
	}
	if c.judge != nil {
		c.err = c.judge(c.err)
	}
}

func (c *conn) Write(p []byte) (int, error) {
	if t := c.tls.Load(); t != nil {
		return t.Write(p)
	}
	return c.below().Write(p)
}

func (c *conn) Close() error {
	if c.closed != nil {
		c.closed()
	}
	return c.Conn.Close()
}

// CloseWrite closes the sending half.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return errors.ErrUnsupported
}

// NetConn returns the socket, as [tls.Conn.NetConn] does.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Intercept has an accepted connection read and write its socket through wire. Call it before the first Read.
func (c *conn) Intercept(wire io.ReadWriter) { c.wire = wire }

func (c *conn) below() io.ReadWriter {
	if c.wire != nil {
		return c.wire
	}
	return c.Conn
}

// TLS returns the TLS connection, which is nil for plain text, and the settings with which the connection was accepted.
func (c *conn) TLS() (*tls.Conn, *tls.Config) { return c.tls.Load(), c.config }

// socket is the bytes of a conn as they travel, from the first on.
type socket struct{ *conn }

func (s socket) Read(p []byte) (int, error) {
	if len(s.first) == 0 {
		return s.below().Read(p)
	}
	n := copy(p, s.first)
	s.first = s.first[n:]
	return n, nil
}

func (s socket) Write(p []byte) (int, error) { return s.below().Write(p) }

// listener wraps the connections that it accepts.
type listener struct {
	net.Listener
	wrap func(net.Conn) net.Conn
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.wrap(c), nil
}
