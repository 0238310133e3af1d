package fastpath

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"headcount/internal/secure"
)

// accepted is a listener of one connection.
type accepted struct {
	net.Listener
	conn net.Conn
}

func (l accepted) Accept() (net.Conn, error) { return l.conn, nil }

// socketsWithTLS returns the two ends of a connection, before its handshake.
func socketsWithTLS(t *testing.T) (ours net.Conn, theirs *tls.Conn) {
	t.Helper()
	dir := secure.Dir(t.TempDir())
	made := dir.MakeLocal("n1")
	identity, loaded := dir.LoadIdentity("n1")
	ports := secure.NewPorts(nil, slog.New(slog.DiscardHandler))
	ports.Update(secure.Settings{HTTP: identity.Certificate})
	near, far := sockets(t)
	ours, err := ports.HTTP(accepted{conn: near}).Accept()
	if err := errors.Join(made, loaded, err, far.SetDeadline(time.Now().Add(testTimeout))); err != nil {
		t.Fatal(err)
	}
	return ours, tls.Client(far, &tls.Config{RootCAs: identity.Authorities, ServerName: "localhost"})
}

// A reply that a full socket does not take keeps nobody waiting, and arrives whole once the client reads.
func TestASlowClientOfTLSHoldsNobodyUp(t *testing.T) {
	ours, theirs := socketsWithTLS(t)
	arrived := make(chan func(Response), 1)
	c := newConn(ours, newServer(func(reply func(Response)) { arrived <- reply }))
	go func() { _, _ = c.Read(make([]byte, pollerBytes)) }() // it ends with the sockets
	if _, err := io.WriteString(theirs, post); err != nil {
		t.Fatal(err)
	}
	reply := <-arrived

	// This goroutine has the connection until it replies. It fills the socket with earlier replies.
	earlier := ok(strings.Repeat("x", smallBody))
	filler, replies := append(earlier.append(nil, "test", []byte("today")), earlier.Body...), 1
	for ; len(c.wire.unsent) == 0; replies++ {
		if n := c.wire.send(filler); n != len(filler) {
			t.Fatalf("TLS has taken %d of %d bytes", n, len(filler))
		}
	}
	reply(ok("last")) // if it waited, the client would time out
	received := bufio.NewReader(theirs)
	for range replies {
		if status := readStatus(t, received); status != 200 {
			t.Fatalf("status %d", status)
		}
	}
}
