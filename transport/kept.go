package transport

import (
	"context"
	"net"
	"time"
)

// callerDial is a connection being made, for everyone who waits for a connection to that peer.
type callerDial struct {
	done   chan struct{} // closed when what follows is set
	caller *caller
	err    error
}

// caller returns the kept connection to a peer. If there is none, it waits for one until ctx
// ends.
func (t *Transport) caller(ctx context.Context, to route) (*caller, error) {
	t.mu.Lock()
	if c := t.mu.callers[to]; c != nil && !c.ended() {
		t.mu.Unlock()
		return c, nil
	}
	if t.mu.closed {
		t.mu.Unlock()
		return nil, net.ErrClosed
	}
	d := t.mu.dials[to]
	if d == nil {
		d = &callerDial{done: make(chan struct{})}
		t.mu.dials[to] = d
		t.done.Go(func() { t.keepCaller(to, d) })
	}
	t.mu.Unlock()
	select {
	case <-d.done:
		return d.caller, d.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// keepCaller connects to a peer, and offers the connection to requests until it ends, falls idle or
// its way is left.
func (t *Transport) keepCaller(to route, d *callerDial) {
	conn, w, err := t.dial(t.ctx, to.address, header{carries: to.carries}, dialTimeout)
	t.mu.Lock()
	delete(t.mu.dials, to)
	if err == nil && t.mu.closed {
		_ = conn.Close()
		err = net.ErrClosed
	}
	if err == nil {
		d.caller = newCaller(conn)
		t.mu.callers[to] = d.caller
	}
	t.mu.Unlock()
	d.err = err
	close(d.done)
	if err != nil {
		return
	}
	open, ended := context.WithCancel(t.ctx)
	t.done.Go(func() {
		defer ended()
		d.caller.readLoop()
	})
	d.caller.awaitRetirement(open, w)
	t.mu.Lock()
	if t.mu.callers[to] == d.caller {
		delete(t.mu.callers, to)
	}
	t.mu.Unlock()
	d.caller.close(d.caller.drain(open, w))
}

// awaitRetirement returns when the connection is to get no more requests. An idle connection is retired before the peer's
// idleMax, whose end could cross with a request.
func (c *caller) awaitRetirement(open context.Context, w *way) {
	for {
		before, _ := c.requests()
		select {
		case <-open.Done():
			return
		case <-w.inUse.Done():
			return
		case <-time.After(idleMax / 3):
		}
		if made, _ := c.requests(); made == before {
			return
		}
	}
}

// drain waits for the replies that are due on a retired connection, but only for silenceMax if its
// way has failed. It returns why the connection ends.
func (c *caller) drain(open context.Context, w *way) error {
	for {
		select {
		case <-open.Done():
			return net.ErrClosed
		case <-time.After(silenceMax): // first, for a request that has just been given this connection
		}
		if why := context.Cause(w.inUse); why == errWayFailed {
			return why
		}
		if _, pending := c.requests(); pending == 0 {
			return net.ErrClosed
		}
	}
}

func (c *caller) requests() (made uint64, pending int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.last, len(c.mu.pending)
}
