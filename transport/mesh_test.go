package transport

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/secure"
)

// mesh is a cluster of transports on loopback. Each connection passes through a wire that can be cut.
type mesh struct {
	t         *testing.T
	nodes     map[string]*Transport
	addresses map[string]string
	cuts      sync.Map // of [2]string: bytes from the first node to the second are lost
	rejects   sync.Map // of [2]string: dials are refused, as by a firewall
	dials     atomic.Int64
	wires     sync.WaitGroup
}

// onMeshes runs a test on these nodes, with and without TLS.
func onMeshes(t *testing.T, ids string, test func(*testing.T, *mesh)) {
	t.Parallel()
	for name, withTLS := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newMesh(t, strings.Fields(ids), withTLS))
		})
	}
}

func newMesh(t *testing.T, ids []string, withTLS bool) *mesh {
	m := &mesh{t: t, nodes: map[string]*Transport{}, addresses: map[string]string{}}
	t.Cleanup(m.wires.Wait)
	dir, logger := secure.Dir(t.TempDir()), slog.New(slog.DiscardHandler)
	must(t, dir.MakeLocal(ids...))
	for _, id := range ids {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		identity, err := dir.LoadIdentity(id)
		must(t, err)
		ports := secure.NewPorts(func(string) bool { return true }, logger)
		ports.Update(secure.Settings{Identity: identity, PeersAccept: withTLS, PeersDial: withTLS, PeersRequire: withTLS})
		m.addresses[id] = ln.Addr().String()
		m.nodes[id] = New(Config{
			Cluster: "test", Node: id, Listener: ports.Peers(ln), Secure: ports.Dialled, Logger: logger,
			Dial:              func(_ context.Context, address string) (net.Conn, error) { return m.dial(id, address) },
			InstanceOf:        func(string) Instance { return Instance{} },
			AcceptUnaddressed: func() bool { return true },
			AddressOf:         func(node string) (string, bool) { return m.addresses[node], m.addresses[node] != "" },
			Relays:            func() []string { return slices.Clone(ids) },
		})
	}
	for _, n := range m.nodes {
		n.Handle(kindEcho, echo)
		n.Handle(KindRaft, echo)
		n.Serve()
		t.Cleanup(func() { _ = n.Close() }) // some tests close it themselves
	}
	return m
}

func (m *mesh) dial(from, address string) (net.Conn, error) {
	m.dials.Add(1)
	var to string
	for id, at := range m.addresses {
		if at == address {
			to = id
		}
	}
	if _, rejected := m.rejects.Load([2]string{from, to}); rejected {
		return nil, syscall.ECONNREFUSED
	}
	far, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	conn, near, err := socketPair()
	if err != nil {
		return nil, errors.Join(err, far.Close())
	}
	m.wires.Go(func() { m.carry(far, near, [2]string{from, to}) })
	m.wires.Go(func() { m.carry(near, far, [2]string{to, from}) })
	return conn, nil
}

// carry is one direction of a wire. Once it has lost something, it passes nothing more, not even the end.
func (m *mesh) carry(to, from net.Conn, direction [2]string) {
	defer to.Close()
	defer context.AfterFunc(m.t.Context(), func() { _ = from.Close() })()
	for buf := make([]byte, 16<<10); ; {
		n, err := from.Read(buf)
		if _, cut := m.cuts.Load(direction); cut {
			<-m.t.Context().Done()
			return
		}
		if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
			return
		}
	}
}

func socketPair() (dialled, accepted net.Conn, err error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer ln.Close()
	if dialled, err = net.Dial("tcp", ln.Addr().String()); err == nil {
		accepted, err = ln.Accept()
	}
	return dialled, accepted, err
}

func (m *mesh) cut(from, to string) { m.cuts.Store([2]string{from, to}, nil) }

// end stops a node. Its port stays closed to the others, even if the kernel gives it to another test.
func (m *mesh) end(id string) {
	for from := range m.nodes {
		m.rejects.Store([2]string{from, id}, nil)
	}
	must(m.t, m.nodes[id].Close())
}

// call sends a request from a to b.
func (m *mesh) call(kind Kind, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
	defer cancel()
	sent := bytes.Repeat([]byte("abc"), tunnelBufferBytes)
	got, err := m.nodes["a"].Call(ctx, To("b", m.addresses["b"]), kind, sent)
	if err == nil && !bytes.Equal(got, sent) {
		m.t.Error("the reply differs from the request")
	}
	return err
}

// awaitDetour calls as reports do until a reaches b through a relay, which it returns.
func (m *mesh) awaitDetour() (relay string) {
	m.t.Helper()
	await(m.t, "a detour", func() bool {
		relay = m.nodes["a"].Detours()["b"]
		return m.call(kindEcho, time.Second) == nil && relay != ""
	})
	return relay
}

// stream opens a Raft stream from a to b.
func (m *mesh) stream() (dialled, accepted net.Conn) {
	m.t.Helper()
	from, err := m.nodes["a"].Group(1)
	must(m.t, err)
	to, err := m.nodes["b"].Group(1)
	must(m.t, err)
	dialled, err = from.Dial(raft.ServerAddress(To("b", m.addresses["b"])), patience)
	must(m.t, err)
	accepted, err = to.Accept()
	must(m.t, err)
	for _, conn := range []net.Conn{dialled, accepted} {
		must(m.t, conn.SetDeadline(time.Now().Add(patience)))
		m.t.Cleanup(func() { _ = conn.Close() })
	}
	return dialled, accepted
}

// patience is how long a test waits for what is due.
const patience = time.Minute

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %v", what, patience)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
