package pgurl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Pool is connections with one [Session]. Any goroutine may use it. [Pool.Transact] recovers from a failover by itself.
// Whoever begins a transaction in another way calls [Pool.Recover] or Reset if that fails.
type Pool struct {
	*pgxpool.Pool
	Session *Session
}

// PoolOptions are those of [OpenPool].
type PoolOptions struct {
	Limits
	Connections int           // at most
	IdleMax     time.Duration // after which a connection is closed
	Connected   func(context.Context, *pgx.Conn) error
}

// OpenPool does not connect, so PostgreSQL need not be up.
func OpenPool(address string, o PoolOptions) (*Pool, error) {
	config, err := Parse(address)
	if err != nil {
		return nil, err
	}
	config.MaxConns, config.MinConns, config.MinIdleConns, config.MaxConnIdleTime = int32(o.Connections), 0, 0, o.IdleMax
	config.AfterConnect = o.Connected
	p := new(Pool)
	if p.Session, err = SetUp(config.ConnConfig, o.Limits); err != nil {
		return nil, err
	}
	if p.Pool, err = pgxpool.NewWithConfig(context.Background(), config); err != nil {
		return nil, fmt.Errorf("preparing the connections to PostgreSQL: %w", err)
	}
	return p, nil
}

// Transact calls do in a transaction, and commits unless that fails.
func (p *Pool) Transact(ctx context.Context, kind Tx, do func(pgx.Tx) error) error {
	return p.Recover(pgx.BeginTxFunc(ctx, p.Pool, p.Session.Begin(kind), do))
}

// Recover drops all connections after an error that a failover may have caused, and returns that error. What broke one
// connection has likely broken the others, and one that survives may lead to a server that has become a standby.
func (p *Pool) Recover(err error) error {
	const readOnly, shutDown = "25006", "57P"
	said, ofServer := errors.AsType[*pgconn.PgError](err)
	broken := errors.As(err, new(*net.OpError)) || errors.Is(err, io.ErrUnexpectedEOF) || pgconn.Timeout(err) && !errors.Is(err, context.Canceled)
	if broken || ofServer && (said.Code == readOnly || strings.HasPrefix(said.Code, shutDown)) {
		p.Reset()
	}
	return err
}
