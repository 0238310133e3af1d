package fastpath

import (
	"io"
	"net"
	"os"
	"syscall"
)

// secured is a connection that may speak TLS. The listener's connections show it by these methods.
type secured interface {
	// NetConn returns the socket.
	NetConn() net.Conn
	// Intercept has the connection read and write its socket through wire.
	Intercept(wire io.ReadWriter)
}

// wire lies between TLS and the socket, so that the poller and the sender of replies can use TLS without
// waiting for the client. Whoever may read or write the connection may use it.
//
// While it is hurried, a read that would wait times out, after which crypto/tls keeps the part of a record that
// it has. A write cannot do the same, because crypto/tls gives up a connection whose write has failed. So it
// succeeds, and what the socket does not take goes out before the next write.
type wire struct {
	above  net.Conn // the TLS connection
	socket net.Conn
	raw    syscall.RawConn

	hurried bool
	mayRead bool   // allows one read of the socket: a client that keeps sending must not hold up the poller
	filled  bool   // that read took all that TLS had room for, so the socket may have more
	unsent  []byte // at most a small reply, and the few records with which TLS answers by itself

	// The argument and the result of a system call, and the calls as functions that are allocated once.
	bytes       []byte
	n           int
	read, write func(fd uintptr)
}

func newWire(above, socket net.Conn, raw syscall.RawConn) *wire {
	w := &wire{above: above, socket: socket, raw: raw}
	w.read = func(fd uintptr) { w.n = readNow(fd, w.bytes) }
	w.write = func(fd uintptr) { w.n = writeNow(fd, w.bytes, nil) }
	return w
}

// receive decrypts into p the records that TLS holds, and those in the socket if mayRead, without waiting.
// It reports whether that was all: if not, a buffer is full or the connection has ended.
func (w *wire) receive(p []byte, mayRead bool) (n int, all bool) {
	w.hurried, w.mayRead, w.filled = true, mayRead, false
	var err error
	for more := 0; err == nil && n < len(p); n += more {
		more, err = w.above.Read(p[n:])
	}
	w.hurried = false
	return n, err == os.ErrDeadlineExceeded && !w.filled
}

// send encrypts p and writes it without waiting. It returns how much TLS has taken, some of which may be unsent.
func (w *wire) send(p []byte) (n int) {
	w.hurried = true
	n, _ = w.above.Write(p) // where it fails, so will the next write
	w.hurried = false
	return n
}

// Read implements [io.Reader] for TLS.
func (w *wire) Read(p []byte) (int, error) {
	if !w.hurried {
		return w.socket.Read(p)
	}
	if !w.mayRead {
		return 0, os.ErrDeadlineExceeded
	}
	w.mayRead = false
	switch n := w.call(w.read, p); {
	case n < 0:
		return 0, os.ErrDeadlineExceeded
	case n == 0:
		return 0, io.EOF
	default:
		w.filled = n == len(p)
		return n, nil
	}
}

// Write implements [io.Writer] for TLS.
func (w *wire) Write(p []byte) (int, error) {
	if !w.hurried {
		if err := w.flush(); err != nil {
			return 0, err
		}
		return w.socket.Write(p)
	}
	sent := 0
	if len(w.unsent) == 0 {
		sent = w.call(w.write, p)
	}
	w.unsent = append(w.unsent, p[sent:]...)
	return len(p), nil
}

// flush waits until the socket has taken what is unsent.
func (w *wire) flush() (err error) {
	if len(w.unsent) > 0 {
		_, err = w.socket.Write(w.unsent)
		w.unsent = nil
	}
	return err
}

// call runs the system call f with p, and returns its result, or 0 if the socket is closed.
func (w *wire) call(f func(fd uintptr), p []byte) int {
	w.bytes, w.n = p, 0
	_ = w.raw.Control(f)
	w.bytes = nil
	return w.n
}
