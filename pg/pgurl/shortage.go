package pgurl

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"headcount/internal/wait"
)

// Shortage says how badly connections are lacking. A connection is denied if the server refuses it as one too many, or
// if a pooler accepts it and keeps it waiting. No other failure counts. Nodes tell each other these numbers.
type Shortage int

// The degrees of shortage.
const (
	NoShortage Shortage = iota
	Scarce              // a connection was denied lately: pools close the connections that they are not using
	Starved             // a writer keeps being denied: readers also lose the connections in use, and get no new ones
)

const (
	queuedAfter  = time.Second // without an answer on a new connection
	scarceFor    = time.Minute
	starvedAfter = 3 * time.Second // by then all nodes have closed their idle connections
	starvedFor   = 6 * time.Second // longer than the copy pauses between attempts, and enough to open several connections
	retryFor     = 5 * time.Second
)

// ErrStarved explains [Starved].
var ErrStarved = errors.New(`PostgreSQL or its pooler has no connection left for the copy, so lists and the feed are refused ` +
	"until the copy gets a connection: see docs/POSTGRES.md#number-of-connections")

// Shortage returns what this node's own attempts to connect have shown. A nil Budget has none.
func (b *Budget) Shortage() Shortage {
	if b == nil {
		return NoShortage
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case time.Since(b.starved) < starvedFor:
		return Starved
	case time.Since(b.denied) < scarceFor:
		return Scarce
	}
	return NoShortage
}

func (b *Budget) noteDenied(purpose Purpose) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.denied = time.Now()
	if purpose.isWriter() {
		if time.Since(b.writerLastDenied) >= starvedFor {
			b.writerFirstDenied = b.denied
		}
		b.writerLastDenied = b.denied
		if time.Since(b.writerFirstDenied) >= starvedAfter {
			b.starved = b.denied
		}
	}
}

func (b *Budget) noteConnected(purpose Purpose) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if purpose.isWriter() {
		b.writerLastDenied = time.Time{}
	}
}

// observe has the connections of a configuration report their denials, also those that are made outside of its pool.
func (b *Budget) observe(config *pgx.ConnConfig, purpose Purpose) {
	survives, setUp := config.OnPgError, config.AfterConnect
	config.OnPgError = func(conn *pgconn.PgConn, said *pgconn.PgError) bool {
		if isTooMany(said) {
			b.noteDenied(purpose)
		}
		return survives(conn, said)
	}
	config.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		done := make(chan error)
		go func() { done <- setUp(ctx, conn) }()
		for {
			select {
			case <-time.After(queuedAfter):
				if !b.direct.Load() { // PostgreSQL itself has no queue: it is only slow
					b.noteDenied(purpose)
				}
			case err := <-done:
				if err == nil {
					b.direct.Store(conn.CustomData()[directKey] == true)
					b.noteConnected(purpose)
				}
				return err
			}
		}
	}
}

// isTooMany recognizes the refusals of PostgreSQL and of PgBouncer.
func isTooMany(err error) bool {
	said, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (said.Code == "53300" || strings.HasPrefix(said.Message, "no more connections allowed"))
}

// retryIfTooMany waits some seconds for a connection, since a refusal makes the nodes close others.
func retryIfTooMany[T any](ctx context.Context, purpose Purpose, acquire func(context.Context) (T, error)) (T, error) {
	pause := 200 * time.Millisecond
	if purpose.isReader() { // they are many, and each attempt costs the server a process
		pause = time.Second
	}
	for began := time.Now(); ; wait.Pause(ctx, pause) {
		got, err := acquire(ctx)
		if !isTooMany(err) || time.Since(began) > retryFor {
			return got, err
		}
	}
}

// Apply makes the pools give up connections according to worst, the most severe shortage that any node reports. Call it several
// times a second.
func (b *Budget) Apply(ctx context.Context, worst Shortage) {
	b.mu.Lock()
	pools := b.pools
	b.mu.Unlock()
	for _, p := range pools {
		if p.open.giveWay(worst) {
			for _, conn := range p.AcquireAllIdle(ctx) {
				conn.Release() // see [connections.TraceRelease]
			}
		}
	}
}

// connections tracks the open connections of a pool.
type connections struct {
	purpose Purpose

	mu       sync.Mutex
	sockets  map[*pgx.Conn]net.Conn
	shortage Shortage // of the cluster
}

func (c *connections) mustYield() bool { return c.shortage >= Starved && c.purpose.isReader() }

// hasSurplus reports whether the pool should close a connection in a shortage. Only readers give up their last connection.
func (c *connections) hasSurplus() bool {
	return c.shortage >= Scarce && (c.purpose.isReader() || len(c.sockets) > 1)
}

// giveWay cuts readers off if they must yield, and reports whether idle connections are to be closed.
func (c *connections) giveWay(s Shortage) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shortage = s
	if c.mustYield() {
		for _, socket := range c.sockets {
			_ = socket.Close() // unlike its connection, it may be closed while in use, and twice
		}
	}
	return c.hasSurplus()
}

func (c *connections) admit(context.Context, *pgx.ConnConfig) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mustYield() {
		return ErrStarved
	}
	return nil
}

func (c *connections) add(conn *pgx.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sockets[conn] = conn.PgConn().Conn()
}

func (c *connections) remove(conn *pgx.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.sockets, conn)
}

// TraceRelease closes a surplus connection. The hook AfterRelease would not do: it runs in the background,
// so that the next transaction would open a second connection.
func (c *connections) TraceRelease(_ *pgxpool.Pool, released pgxpool.TraceReleaseData) {
	c.mu.Lock()
	surplus := c.hasSurplus()
	if surplus {
		delete(c.sockets, released.Conn)
	}
	c.mu.Unlock()
	if surplus {
		End(released.Conn.Close)
	}
}

// TraceQueryStart is required of every tracer.
func (*connections) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

// TraceQueryEnd is required of every tracer.
func (*connections) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
