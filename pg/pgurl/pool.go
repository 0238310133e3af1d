package pgurl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Pool is a pool of connections with one [Session]. Any goroutine may use it. [Pool.Transact] recovers from a failover by itself.
// Whoever begins a transaction in another way calls [Pool.Recover] or Reset if that fails.
type Pool struct {
	*pgxpool.Pool
	Session *Session
	address string
	guard   func() string
	open    *connections
}

// PoolOptions are the options of [OpenPool].
type PoolOptions struct {
	Limits
	Budget      *Budget // of the node; nil: an ample one
	Purpose     Purpose
	Connections int           // at most, if that is less than the quota of the purpose; 0: that quota
	IdleMax     time.Duration // after which a connection is closed
	Guard       func() string // returns the statements with which each transaction begins; every semicolon separates two
}

// OpenPool returns a pool for an address. It does not connect, so PostgreSQL need not be up.
func OpenPool(address string, o PoolOptions) (*Pool, error) {
	config, err := Parse(address)
	if err != nil {
		return nil, err
	}
	budget := cmp.Or(o.Budget, NewBudget(math.MaxInt32))
	size := min(budget.Quota(o.Purpose), cmp.Or(o.Connections, math.MaxInt32))
	config.MaxConns, config.MinConns, config.MinIdleConns, config.MaxConnIdleTime = int32(size), 0, 0, o.IdleMax
	p := &Pool{address: address, guard: o.Guard, open: &connections{purpose: o.Purpose, sockets: map[*pgx.Conn]net.Conn{}}}
	config.BeforeClose, config.ConnConfig.Tracer = p.open.remove, p.open
	config.BeforeConnect = func(ctx context.Context, conn *pgx.ConnConfig) error {
		if err := p.open.admit(ctx, conn); err != nil {
			return err
		}
		return p.readSecrets(conn)
	}
	config.AfterConnect = func(_ context.Context, conn *pgx.Conn) error {
		p.open.add(conn)
		registerArrays(conn.TypeMap())
		return nil
	}
	if p.Session, err = SetUp(config.ConnConfig, o.Limits); err != nil {
		return nil, err
	}
	budget.observe(config.ConnConfig, o.Purpose)
	if p.Pool, err = pgxpool.NewWithConfig(context.Background(), config); err != nil {
		return nil, fmt.Errorf("preparing the connections to PostgreSQL: %w", err)
	}
	budget.mu.Lock()
	defer budget.mu.Unlock()
	budget.pools = append(budget.pools, p)
	return p, nil
}

// readSecrets gives a configuration the password, the certificates and the authorities that the files have now.
func (p *Pool) readSecrets(conn *pgx.ConnConfig) error {
	config, err := Parse(p.address)
	if err != nil {
		return err
	}
	// pgx ties the client's certificate to the whole configuration, so the new one takes over what the pool has set in the old.
	now := config.ConnConfig.Config
	now.Database, now.RuntimeParams, now.ConnectTimeout = conn.Database, conn.RuntimeParams, conn.ConnectTimeout
	now.DialFunc, now.AfterConnect, now.OnPgError = conn.DialFunc, conn.AfterConnect, conn.OnPgError
	conn.Config = now
	return nil
}

// Config returns the configuration for opening a connection outside the pool.
func (p *Pool) Config() *pgxpool.Config {
	config := p.Pool.Config()
	_ = p.readSecrets(config.ConnConfig) // the pool's own connections report that
	return config
}

const stateReadOnly = "25006"

// sqlRequirePrimary keeps even a pool that only reads on the server that takes the writes. After a failover, a name may lead to the
// old server for a while. Whoever stayed there would take what it lacks for lost.
var sqlRequirePrimary = `SELECT ` + Raise(stateReadOnly, `'this server is read-only or a standby, and Headcount uses only the one that takes writes'`) + `
WHERE pg_is_in_recovery() OR current_setting('default_transaction_read_only')::boolean`

func (p *Pool) options(kind Tx) pgx.TxOptions {
	o := p.Session.Begin(kind)
	guard := kind.Guard
	if guard == "" {
		guard = p.guard()
	}
	o.BeginQuery += "; " + sqlRequirePrimary + ";" + guard
	return o
}

// Acquire returns a connection, which the caller releases.
func (p *Pool) Acquire(ctx context.Context) (*pgxpool.Conn, error) {
	return retryIfTooMany(ctx, p.open.purpose, p.Pool.Acquire)
}

// BeginTx begins a transaction for the helpers of pgx. Other callers use [Pool.Start].
func (p *Pool) BeginTx(ctx context.Context, o pgx.TxOptions) (pgx.Tx, error) {
	tx, err := retryIfTooMany(ctx, p.open.purpose, func(ctx context.Context) (pgx.Tx, error) { return p.Pool.BeginTx(ctx, o) })
	return tx, decodeRaised(err)
}

// Start begins a transaction.
func (p *Pool) Start(ctx context.Context, kind Tx) (pgx.Tx, error) {
	return p.BeginTx(ctx, p.options(kind))
}

// Queue begins an ordinary transaction in a batch.
func (p *Pool) Queue(batch *pgx.Batch) {
	p.Session.Queue(batch)
	QueueGuard(batch, sqlRequirePrimary+";"+p.guard())
}

// Transact calls do in a transaction, and commits unless that fails.
func (p *Pool) Transact(ctx context.Context, kind Tx, do func(pgx.Tx) error) error {
	return p.Recover(pgx.BeginTxFunc(ctx, p, p.options(kind), do))
}

// Discreet returns the text of an error for readers who need not know the database's address, user and name. The findings include
// those details.
func Discreet(err error) string {
	if errors.As(err, new(*pgconn.ConnectError)) || errors.As(err, new(*net.OpError)) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "PostgreSQL cannot be reached, so ask again later"
	}
	return err.Error()
}

// Recover drops all connections after an error that a failover may have caused, and returns that error. What broke one
// connection has likely broken the others, and one that survives may lead to a server that has become a standby.
func (p *Pool) Recover(err error) error {
	const shutDown = "57P"
	said, ofServer := errors.AsType[*pgconn.PgError](err)
	broken := errors.As(err, new(*net.OpError)) || errors.Is(err, io.ErrUnexpectedEOF) || pgconn.Timeout(err) && !errors.Is(err, context.Canceled)
	if broken || ofServer && (said.Code == stateReadOnly || strings.HasPrefix(said.Code, shutDown)) {
		p.Reset()
	}
	return err
}
