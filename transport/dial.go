package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

// To returns an address of the form node@address, at which only the named node accepts a connection. Another node may get a
// node's old address, and must not vote for both.
func To(node, address string) string { return node + "@" + address }

// dial connects to a peer, whose address may come from [To], and introduces itself, until ctx ends or timeout has passed. It
// returns the way that the connection takes.
func (t *Transport) dial(ctx context.Context, to string, h header, timeout time.Duration) (net.Conn, *way, error) {
	if before := t.config.BeforeStream; before != nil && h.isRaft() {
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if err := before(limited, to); err != nil {
			return nil, nil, err
		}
	}
	node, address, named := strings.Cut(to, "@")
	if !named {
		node, address = "", to
	}
	if h.node = node; h.isRaft() {
		h.instance = t.config.InstanceOf(node)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if t.config.Relays != nil && t.isMember(node, address) {
		return t.dialMember(ctx, address, h)
	}
	conn, err := t.connect(ctx, "", address, h)
	return conn, &way{inUse: t.ctx}, err
}

// isMember reports whether another node of the cluster has this ID and this address.
func (t *Transport) isMember(node, address string) bool {
	known, ok := t.config.AddressOf(node)
	return ok && known == address && node != t.config.Node
}

// dialMember connects by the way to a node, and starts over if that changes meanwhile. A failure is
// returned without waiting for a detour: most often the node is down, and the caller has others to ask.
func (t *Transport) dialMember(ctx context.Context, address string, h header) (net.Conn, *way, error) {
	for {
		w := t.wayTo(h.node)
		attempt, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(w.inUse, cancel)
		slow := time.AfterFunc(suspectAfter, func() { t.suspect(h.node) })
		conn, err := t.connect(attempt, w.relay, address, h)
		slow.Stop()
		stop()
		cancel()
		if err == nil || errors.Is(err, ErrRefused) || ctx.Err() != nil {
			return conn, w, err
		}
		if t.wayTo(h.node) == w {
			t.suspect(h.node)
			return nil, nil, err
		}
	}
}

// connect makes one attempt, through a relay or directly if that is "". TLS and the header are the
// same either way.
func (t *Transport) connect(ctx context.Context, relay, address string, h header) (net.Conn, error) {
	var conn net.Conn
	var err error
	if relay == "" {
		conn, err = t.config.Dial(ctx, address)
	} else {
		conn, err = t.openTunnel(ctx, relay, h.node, address)
	}
	if err != nil {
		return nil, err
	}
	if socket := conn; t.config.Secure != nil {
		if conn, err = t.config.Secure(ctx, socket, h.node); err != nil {
			_ = socket.Close()
			return nil, fmt.Errorf("peer %s: %w: %w", address, ErrTLS, err)
		}
	}
	h.cluster = t.config.Cluster
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	err = introduce(conn, h)
	if !stop() {
		err = context.Cause(ctx) // the deadline is set, or will be
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("peer %s: %w", address, err)
	}
	return conn, nil
}
