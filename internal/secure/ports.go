package secure

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"headcount/internal/ratelog"
)

// Settings say how a node's ports use TLS. The zero value: not at all.
type Settings struct {
	Identity

	// The steps by which a cluster changes over: each is safe once all nodes have taken the one before.
	PeersAccept, PeersDial, PeersRequire bool

	HTTP       *tls.Certificate // nil: plain text only
	AskClients bool             // for a certificate, which must be of Authorities if they show one
}

// Ports is the TLS of one node. Its methods may be called from any goroutine.
type Ports struct {
	known    func(id string) bool
	refusals *ratelog.Logger
	settings atomic.Pointer[Settings]
	http     atomic.Pointer[tls.Config] // shared by connections, so that they can resume sessions
	peers    sync.Map                   // of *conn: with other nodes
}

// NewPorts returns ports without TLS. known says whether a node belongs to the cluster, or may join it.
func NewPorts(known func(id string) bool, logger *slog.Logger) *Ports {
	p := &Ports{known: known, refusals: ratelog.New(logger)}
	p.Update(Settings{})
	return p
}

// Update replaces the TLS settings of the ports.
func (p *Ports) Update(s Settings) {
	var http *tls.Config
	if s.HTTP != nil {
		http = &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*s.HTTP}, NextProtos: []string{"http/1.1"}}
		if s.AskClients {
			http.ClientAuth, http.ClientCAs = tls.VerifyClientCertIfGiven, s.Authorities
		}
	}
	p.http.Store(http)
	p.settings.Store(&s)
	for open := range p.peers.Range {
		if c := open.(*conn); p.admit(c) != nil {
			_ = c.Close()
		}
	}
}

// HTTP wraps the listener of the HTTP port in TLS, if TLS is on. It refuses no client: the API does that, because the API can
// reply with a reason.
func (p *Ports) HTTP(ln net.Listener) net.Listener {
	return listener{ln, func(socket net.Conn) net.Conn {
		if config := p.http.Load(); config != nil {
			return &conn{Conn: socket, config: config}
		}
		return socket
	}}
}

// Peers wraps the peer port. The first Read of a connection that is refused fails with the reason.
func (p *Ports) Peers(ln net.Listener) net.Listener {
	return listener{ln, func(socket net.Conn) net.Conn {
		c := &conn{Conn: socket, config: p.peerConfig("")}
		c.closed = func() { p.peers.Delete(c) }
		c.judge = func(err error) error {
			if err == nil {
				p.peers.Store(c, nil) // first, or an update in between would miss it
				err = p.admit(c)
			}
			p.logRefusal("refused a peer connection", socket, err)
			return err
		}
		return c
	}}
}

// Dialled secures a connection to a node, or to any known node if id is "".
func (p *Ports) Dialled(ctx context.Context, socket net.Conn, id string) (net.Conn, error) {
	if !p.settings.Load().PeersDial {
		return socket, nil
	}
	t := tls.Client(socket, p.peerConfig(id))
	if err := t.HandshakeContext(ctx); err != nil {
		p.logRefusal("the TLS handshake with a peer has failed", socket, err)
		return nil, err
	}
	c := &conn{Conn: socket}
	c.closed = func() { p.peers.Delete(c) }
	c.tls.Store(t)
	p.peers.Store(c, nil)
	return c, nil
}

// logRefusal logs an error, unless it only says that the other side is gone or slow.
func (p *Ports) logRefusal(message string, socket net.Conn, err error) {
	if _, broken := errors.AsType[syscall.Errno](err); err != nil && !broken && !os.IsTimeout(err) && !errors.Is(err, io.EOF) && !errors.Is(err, context.Canceled) {
		p.refusals.Warn(message, err.Error(), "address", socket.RemoteAddr().String())
	}
}

func (p *Ports) peerConfig(id string) *tls.Config {
	s := p.settings.Load()
	own := func() (*tls.Certificate, error) {
		if !s.PeersAccept {
			return nil, errors.New("the other node uses TLS, but security.peer_tls is off on this node")
		}
		return s.Certificate, nil
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, ClientAuth: tls.RequireAnyClientCert,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own() },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own() },

		InsecureSkipVerify: true, // of host names: VerifyConnection checks the chain and the ID, on both sides
		VerifyConnection:   func(state tls.ConnectionState) error { return p.verifyPeer(state, id) },
	}
}

func (p *Ports) verifyPeer(state tls.ConnectionState, id string) error {
	chain, err := p.settings.Load().verify(state.PeerCertificates, id)
	if err == nil && !p.known(nodeOf(chain[0])) {
		return fmt.Errorf("the certificate is of node %s, which is neither in the cluster nor in this node's cluster.yml", nodeOf(chain[0]))
	}
	return err
}

// admit judges a connection with a node by the present settings.
func (p *Ports) admit(c *conn) error {
	if t := c.tls.Load(); t != nil {
		return p.verifyPeer(t.ConnectionState(), "")
	}
	if p.settings.Load().PeersRequire {
		return errors.New("this node requires TLS (security.peer_tls)")
	}
	return nil
}
