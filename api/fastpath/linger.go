package fastpath

import (
	"io"
	"net"
	"time"
)

// lingerMax bounds how long a connection outlives the refusal of a body.
const lingerMax = 5 * time.Second

// Linger makes the connection of a refused request close gracefully, so that the client can read the refusal. It may be called
// while fasthttp has the request.
//
// The client may still be sending its body. If the connection were closed then, the client's kernel
// would be told to drop everything, the reply included, before the client has read it. So our half
// is closed, and what comes is read and thrown away until the client closes its own, for at most
// lingerMax (RFC 9112, section 9.6).
func Linger(c net.Conn) {
	if c, ok := connOf(c); ok {
		c.state.CompareAndSwap(stateOpen, stateLingering)
	}
}

// linger closes the connection, see [Linger].
func (c *conn) linger() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok && !c.server.closing.Load() && half.CloseWrite() == nil &&
		c.Conn.SetReadDeadline(time.Now().Add(lingerMax)) == nil {
		discard(c.Conn)
	}
	return c.Conn.Close()
}

// discardBytes is the buffer for a large body. Under overload, most of what a node reads is refused bodies.
const discardBytes = 128 << 10

// discard reads until the end or an error. Only a client that goes on sending gets the large buffer.
func discard(r io.Reader) {
	if _, err := io.CopyN(io.Discard, r, discardBytes); err != nil {
		return
	}
	buffer := make([]byte, discardBytes)
	for {
		if _, err := r.Read(buffer); err != nil {
			return
		}
	}
}
