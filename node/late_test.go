package node

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// A follower aborts a connection that has gone silent, which discards what is still in its own kernel. A batch that has
// got further, as into a proxy, is stopped only by its deadline.
func TestALeaderRefusesABatchThatWasHeldOnItsWay(t *testing.T) {
	long(t)
	c := newTestCluster(t, 3, 1)
	proxy := &holdingProxy{marker: []byte("held on its way"), abandoned: make(chan *heldConn, 1)}
	c.election = 5 * time.Second // a follower that came to lead would apply its write in time
	c.adjust = func(o *Options) { o.Secure = proxy.wrap }
	c.startAll()
	holders := c.nodes["n1"].document.Applied().Holders(0)
	leader, follower := c.nodes[holders[0]], c.nodes[holders[1]]
	eventually(t, "the follower can send a deadline to the preferred leader", func() bool {
		_, told := follower.clock.TimeAt(holders[0], time.Now())
		return told && follower.Status().Shards[0].Leader == holders[0]
	}, func() any { return follower.Status() })

	proxy.holding.Store(true)
	if _, _, err := follower.Write(put("ann", string(proxy.marker), nextWeek)); err == nil {
		t.Fatal("the write was not held")
	}
	proxy.holding.Store(false)
	eventually(t, "the follower has given up a connection", func() bool { return len(proxy.abandoned) > 0 }, func() any { return nil })
	if err := (<-proxy.abandoned).deliver("after its deadline"); err != nil {
		t.Errorf("the batch was not refused as late: %v", err)
	}

	mustWrite(t, leader, put("bob", string(proxy.marker), nextWeek))
	if users := c.count(holders[0], string(proxy.marker)); users != 1 {
		t.Errorf("%d users, want only the one who was written in time", users)
	}
}

// holdingProxy keeps back what is written with a marker, even after the sender has closed its connection.
type holdingProxy struct {
	marker    []byte
	holding   atomic.Bool
	abandoned chan *heldConn // the first such connection, still open
}

func (p *holdingProxy) wrap(_ context.Context, conn net.Conn, _ string) (net.Conn, error) {
	return &heldConn{Conn: conn, proxy: p}, nil
}

// heldConn is a connection through a [holdingProxy]. Nothing passes it after the write that is held.
type heldConn struct {
	net.Conn
	proxy  *holdingProxy
	held   atomic.Pointer[[]byte]
	closed atomic.Bool
}

func (c *heldConn) Write(b []byte) (int, error) {
	if c.proxy.holding.Load() && bytes.Contains(b, c.proxy.marker) {
		c.held.CompareAndSwap(nil, new(bytes.Clone(b)))
	}
	if c.held.Load() != nil {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *heldConn) Close() error {
	if c.closed.Swap(true) {
		return nil
	}
	if c.held.Load() == nil {
		return c.Conn.Close()
	}
	err := c.SetReadDeadline(time.Now()) // ends the sender's reader
	select {
	case c.proxy.abandoned <- c:
		return err
	default:
		return c.Conn.Close()
	}
}

// deliver passes on what was held, and waits for an answer with some words.
func (c *heldConn) deliver(words string) error {
	defer c.Conn.Close()
	if err := c.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		return err
	}
	_, err := c.Conn.Write(*c.held.Load())
	var answers strings.Builder
	for err == nil && !strings.Contains(answers.String(), words) {
		_, err = io.CopyN(&answers, c.Conn, 1)
	}
	return err
}
