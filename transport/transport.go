package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Config configures [New]. Listener and Logger are required, and so are InstanceOf and AcceptUnaddressed if the transport
// carries Raft's traffic.
type Config struct {
	Cluster  string       // the cluster's name, at most 255 bytes
	Node     string       // this node's ID, at most 255 bytes
	Instance Instance     // identifies this node's data directory
	Listener net.Listener // accepts the peers' connections; [Transport.Close] closes it
	// Dial connects to a peer's address. nil means plain TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Secure starts TLS on a dialled connection. node is the ID that the peer must have, or "" if any node will do. nil: no
	// TLS.
	Secure func(ctx context.Context, conn net.Conn, node string) (net.Conn, error)
	// InstanceOf says which instance a node must have, or zero when that is not
	// known (yet).
	InstanceOf func(node string) Instance
	// AcceptUnaddressed says whether this node takes Raft streams whose dialler
	// does not know this node's instance. A node with nothing on disk must not:
	// it may have lost what made it a voter.
	AcceptUnaddressed func() bool
	// BeforeStream is called before a Raft connection to an address of [To] is opened. If it returns an error, the dial fails
	// with that error. It may be nil.
	BeforeStream func(ctx context.Context, to string) error
	// AddressOf returns the peer address of a member of the cluster. Only connections to members are relayed, by this node or
	// for it. nil: no connection is relayed.
	AddressOf func(node string) (address string, ok bool)
	// Relays lists, in a new slice, the members that may be asked to relay. nil: this node takes no detours.
	Relays func() []string
	Logger *slog.Logger
}

// Transport is a node's port for its peers. It is safe for concurrent use.
type Transport struct {
	config Config
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup

	accept sync.Once
	raft   chan struct{} // closed when Raft streams are taken

	tunnels chan struct{} // a slot for each connection that this node relays

	cancelable [256]atomic.Bool // by Kind

	mu struct {
		sync.Mutex
		groups   map[uint32]*StreamLayer
		handlers map[Kind]Handler
		callers  map[route]*caller
		dials    map[route]*callerDial // under way
		conns    map[net.Conn]struct{} // accepted, or dialled for a tunnel
		links    map[string]*link      // by node
		closed   bool
	}
}

// New returns a transport that accepts nothing until [Transport.Serve].
func New(c Config) *Transport {
	if c.Dial == nil {
		var d net.Dialer
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return d.DialContext(ctx, "tcp", address)
		}
	}
	if c.AddressOf == nil {
		c.AddressOf = func(string) (string, bool) { return "", false }
	}
	t := &Transport{config: c, raft: make(chan struct{}), tunnels: make(chan struct{}, tunnelsMax)}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.mu.groups = make(map[uint32]*StreamLayer)
	t.mu.handlers = make(map[Kind]Handler)
	t.mu.callers = make(map[route]*caller)
	t.mu.dials = make(map[route]*callerDial)
	t.mu.conns = make(map[net.Conn]struct{})
	t.mu.links = make(map[string]*link)
	return t
}

// Serve begins to accept requests and Raft streams, in the background. Register the handlers first. Call Serve only once.
func (t *Transport) Serve() {
	close(t.raft)
	t.ServeRequests()
}

// ServeRequests begins to accept connections before [Transport.Serve] is called. Ordinary requests are served at once, while
// Raft's connections wait for Serve.
func (t *Transport) ServeRequests() {
	t.accept.Do(func() { t.done.Go(t.acceptLoop) })
}

// Close closes the listener and the transport's connections, and waits for its goroutines. Streams that were handed to Raft
// are Raft's to close. Close returns the error from closing the listener.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.mu.closed = true
	t.cancel()
	err := t.config.Listener.Close()
	for conn := range t.mu.conns {
		_ = conn.Close()
	}
	for _, c := range t.mu.callers {
		c.close(net.ErrClosed)
	}
	t.mu.Unlock()
	t.done.Wait()
	return err
}

func (t *Transport) acceptLoop() {
	for {
		conn, err := t.config.Listener.Accept()
		if err != nil {
			if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			// Most likely there are no file descriptors left: try again later.
			t.config.Logger.Error("a connection from another node could not be accepted", "err", err)
			select {
			case <-time.After(100 * time.Millisecond):
				continue
			case <-t.ctx.Done():
				return
			}
		}
		if !t.track(conn) {
			_ = conn.Close()
			return
		}
		t.done.Go(func() { t.serveConn(conn) })
	}
}

// track registers a connection to be closed with the transport. It returns false if the transport is closed already.
func (t *Transport) track(conn net.Conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.closed {
		return false
	}
	t.mu.conns[conn] = struct{}{}
	return true
}

func (t *Transport) untrack(conn net.Conn) {
	t.mu.Lock()
	delete(t.mu.conns, conn)
	t.mu.Unlock()
}

// serveConn reads the header, and hands the connection to Raft, relays it or serves its requests.
func (t *Transport) serveConn(conn net.Conn) {
	if err := conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		t.untrack(conn)
		_ = conn.Close()
		return
	}
	h, err := readHeader(conn)
	if err == nil {
		err = t.check(h)
	}
	var group *StreamLayer
	if err == nil && h.isRaft() {
		if err = t.awaitRaft(); err == nil && h.carries == carriesRaft {
			group, err = t.openGroup(h.group)
		}
	}
	if err != nil {
		t.config.Logger.Debug("refused a peer connection", "from", conn.RemoteAddr(), "reason", err)
		t.untrack(conn)
		refuse(conn, err.Error())
		return
	}
	if h.carries == carriesTunnel {
		t.serveTunnel(conn, h)
		t.untrack(conn)
		return
	}
	if err := accept(conn); err != nil {
		t.untrack(conn)
		_ = conn.Close()
		return
	}
	if group != nil {
		// From here on the connection is Raft's, which closes it.
		t.untrack(conn)
		group.deliver(conn)
		return
	}
	t.serveRequests(conn, h.carries)
	t.untrack(conn)
	_ = conn.Close()
}

// awaitRaft waits until Raft streams are taken, for as long as the side that dialled may.
func (t *Transport) awaitRaft() error {
	select {
	case <-t.raft:
		return nil
	case <-time.After(handshakeTimeout):
		return errors.New("this node is starting")
	case <-t.ctx.Done():
		return net.ErrClosed
	}
}

func (t *Transport) check(h header) error {
	switch {
	case h.cluster != t.config.Cluster:
		return fmt.Errorf("this is cluster %q, not %q", t.config.Cluster, h.cluster)
	case h.node != t.config.Node && (h.node != "" || h.isRaft()):
		return fmt.Errorf("this is node %q, not %q", t.config.Node, h.node)
	case h.instance != Instance{} && h.instance != t.config.Instance:
		return errors.New("this node has another data directory than the one that the cluster has on record")
	case h.isRaft() && h.instance == Instance{} && !t.config.AcceptUnaddressed():
		return errors.New("this node has no data yet and waits to be admitted")
	case !h.isRaft() && h.carries != carriesRequests && h.carries != carriesTunnel:
		return fmt.Errorf("unknown connection type %d", h.carries)
	}
	return nil
}
