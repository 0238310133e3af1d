package secure_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/secure"
)

// The steps by which a cluster changes over to TLS.
const (
	off = iota
	accepts
	dials
	requires
)

type node struct {
	*secure.Ports
	identity secure.Identity
	removed  string // the one node that it does not know
	log      strings.Builder
}

func newNode(t *testing.T, dir secure.Dir, id string, step int) *node {
	t.Helper()
	identity, err := dir.LoadIdentity(id)
	must(t, err)
	n := &node{identity: identity}
	n.Ports = secure.NewPorts(func(id string) bool { return id != n.removed }, slog.New(slog.NewTextHandler(&n.log, nil)))
	n.take(step)
	return n
}

func (n *node) take(step int) {
	n.Update(secure.Settings{Identity: n.identity, PeersAccept: step >= accepts, PeersDial: step >= dials, PeersRequire: step >= requires})
}

// sockets returns both ends of a connection to a port on loopback.
func sockets(t *testing.T, port func(net.Listener) net.Listener) (dialled, accepted net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer func() { must(t, ln.Close()) }()
	dialled, err = net.Dial("tcp", ln.Addr().String())
	must(t, err)
	accepted, err = port(ln).Accept()
	must(t, err)
	for _, conn := range []net.Conn{dialled, accepted} {
		must(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		t.Cleanup(func() { _ = conn.Close() }) // it may be closed already
	}
	return dialled, accepted
}

// exchange has one end send a message and the other return it. An end that fails hangs up.
func exchange(dial func() (net.Conn, error), accepted net.Conn) (dialErr, acceptErr error) {
	const message = "hello"
	echoed := make(chan error, 1)
	go func() {
		_, err := io.CopyN(accepted, accepted, int64(len(message)))
		if err != nil {
			_ = accepted.Close() // an update may have closed it
		}
		echoed <- err
	}()
	reply := make([]byte, len(message))
	dialled, err := dial()
	if err == nil {
		_, err = io.WriteString(dialled, message)
	}
	if err == nil {
		_, err = io.ReadFull(dialled, reply)
	}
	if err == nil && string(reply) != message {
		err = fmt.Errorf("the reply is %q", reply)
	}
	return err, <-echoed
}

// link is a connection between two nodes, and how its first exchange went.
type link struct {
	dialled, accepted  net.Conn
	dialErr, acceptErr error
}

// connect has a node dial another, which it takes for the node with this ID.
func connect(t *testing.T, from, to *node, id string) (l link) {
	t.Helper()
	socket, accepted := sockets(t, to.Peers)
	l.accepted = accepted
	l.dialErr, l.acceptErr = exchange(func() (_ net.Conn, err error) {
		l.dialled, err = from.Dialled(t.Context(), socket, id)
		return l.dialled, err
	}, accepted)
	return l
}

func (l link) works() bool {
	return errors.Join(l.dialErr, l.acceptErr) == nil &&
		errors.Join(exchange(func() (net.Conn, error) { return l.dialled, nil }, l.accepted)) == nil
}

// tlsOf returns nil for plain text.
func tlsOf(conn net.Conn) *tls.Conn {
	secured, ok := conn.(interface {
		TLS() (*tls.Conn, *tls.Config)
	})
	if !ok {
		return nil
	}
	t, _ := secured.TLS()
	return t
}

// Nodes that are at most one step apart always connect.
func TestEveryPairOfSteps(t *testing.T) {
	dir := newDir(t, "a", "b")
	for from := range requires + 1 {
		for to := range requires + 1 {
			what, refusal := fmt.Sprintf("from step %d to step %d", from, to), ""
			switch {
			case from >= dials && to == off:
				refusal = "peer_tls is off on this node"
			case from < dials && to == requires:
				refusal = "requires TLS"
			}
			b := newNode(t, dir, "b", to)
			l := connect(t, newNode(t, dir, "a", from), b, "b")
			wantError(t, what, l.acceptErr, refusal)
			if l.works() != (refusal == "") || refusal == "" && (tlsOf(l.accepted) != nil) != (from >= dials) {
				t.Errorf("%s: %v, with TLS: %t", what, l.dialErr, tlsOf(l.accepted) != nil)
			}
			if log := b.log.String(); (log == "") != (refusal == "") || !strings.Contains(log, refusal) {
				t.Errorf("%s: logged %q, want %q", what, log, refusal)
			}
		}
	}
}

func TestBothSidesCheckWhoTheOtherIs(t *testing.T) {
	dir, foreign := newDir(t, "a", "b", "removed"), newDir(t, "b")
	must(t, errors.Join(dir.MakeNode("expired", nil, -time.Minute), dir.MakeClient("b", time.Hour)))
	for refusal, files := range map[string]secure.Pair{
		"unknown authority":      foreign.Node("b"),
		"has expired":            dir.Node("expired"),
		"is not a node's":        dir.Client("b"),
		"neither in the cluster": dir.Node("removed"),
	} {
		a, other := newNode(t, dir, "a", requires), newNode(t, dir, "b", off)
		a.removed = "removed"
		var err error
		other.identity.Certificate, err = files.Load()
		must(t, err)
		other.take(requires)
		wantError(t, "accepting", connect(t, other, a, "a").acceptErr, refusal)
		wantError(t, "dialling", connect(t, a, other, "").dialErr, refusal)
	}
}

func TestTheDiallerChecksThatItReachedTheNodeItMeant(t *testing.T) {
	dir := newDir(t, "a", "b")
	a, b := newNode(t, dir, "a", requires), newNode(t, dir, "b", requires)
	for id, refusal := range map[string]string{"b": "", "": "", "c": "is of node b, not c"} {
		wantError(t, "dialling "+id, connect(t, a, b, id).dialErr, refusal)
	}
}

func TestThePeerPortWantsACertificateAndTLS13(t *testing.T) {
	b := newNode(t, newDir(t, "b"), "b", requires)
	for refusal, config := range map[string]*tls.Config{
		"didn't provide a certificate": {},
		"unsupported versions":         {MaxVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*b.identity.Certificate}},
	} {
		config.RootCAs, config.ServerName = b.identity.Authorities, "localhost"
		socket, accepted := sockets(t, b.Peers)
		_, err := exchange(func() (net.Conn, error) { return tls.Client(socket, config), nil }, accepted)
		wantError(t, "accepting", err, refusal)
	}
}

// A health check that connects and hangs up does not fill the log.
func TestHangingUpIsNoRefusal(t *testing.T) {
	b := newNode(t, newDir(t, "b"), "b", requires)
	socket, accepted := sockets(t, b.Peers)
	must(t, socket.Close())
	if _, err := accepted.Read(make([]byte, 1)); err != io.EOF || b.log.Len() > 0 {
		t.Errorf("%v, and logged %q", err, b.log.String())
	}
}

func TestAnUpdateEndsOnlyWhatItWouldRefuse(t *testing.T) {
	dir := newDir(t, "a", "b", "c")
	b := newNode(t, dir, "b", dials)
	plain := connect(t, newNode(t, dir, "a", accepts), b, "b")
	a, c := newNode(t, dir, "a", dials), newNode(t, dir, "c", dials)
	links := []link{plain, connect(t, a, b, "b"), connect(t, b, a, "a"), connect(t, c, b, "b"), connect(t, b, c, "c")}
	wantWorking := func(when string, want ...bool) {
		t.Helper()
		for i, l := range links {
			if l.works() != want[i] {
				t.Errorf("%s: link %d works: %t", when, i, !want[i])
			}
		}
	}
	b.take(dials)
	wantWorking("with the same settings", true, true, true, true, true)
	b.take(requires)
	wantWorking("once TLS is required", false, true, true, true, true)
	b.removed = "c"
	b.take(requires)
	wantWorking("once c is removed", false, true, true, false, false)
}

func TestOneAuthorityReplacesAnother(t *testing.T) {
	old, next := newDir(t, "a"), newDir(t, "b")
	onlyNext, err := secure.LoadAuthorities(next.Authority().Cert)
	must(t, err)
	both := slices.Concat(read(t, old.Authority().Cert), read(t, next.Authority().Cert))
	must(t, errors.Join(os.WriteFile(old.Authority().Cert, both, 0o644), os.WriteFile(next.Authority().Cert, both, 0o644)))
	b := newNode(t, next, "b", requires)
	l := connect(t, newNode(t, old, "a", requires), b, "b")
	if !l.works() {
		t.Fatalf("while both are trusted: %v, %v", l.dialErr, l.acceptErr)
	}
	b.identity.Authorities = onlyNext
	if b.take(requires); l.works() {
		t.Error("a connection outlasts the trust in its authority")
	}
}
