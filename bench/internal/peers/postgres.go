package peers

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"headcount/bench/internal/drive"
	"headcount/pg/pglocal"
)

// postgresPoolMax is how many connections to PostgreSQL the senders share: a private
// server takes a hundred.
const postgresPoolMax = 64

const (
	postgresTable = `CREATE TABLE users (id text, segment text, expired_segment timestamptz NOT NULL, PRIMARY KEY (id, segment))`

	postgresInsert = `INSERT INTO users AS u (id, segment, expired_segment) `
	postgresUpdate = ` ON CONFLICT (id, segment) DO UPDATE SET expired_segment = excluded.expired_segment
WHERE excluded.expired_segment > u.expired_segment`

	postgresOne  = postgresInsert + `VALUES ($1, $2, to_timestamp($3::bigint))` + postgresUpdate
	postgresMany = postgresInsert + `SELECT k.id, k.segment, to_timestamp(k.expiry)
FROM unnest($1::text[], $2::text[], $3::bigint[]) AS k (id, segment, expiry)` + postgresUpdate

	// Even where ON CONFLICT updates nothing, it locks the row, which is logged and synced. These statements look first, so
	// that a repeat only reads.
	postgresUnlessHeld = ` AS k (id, segment, expiry) WHERE NOT EXISTS (
SELECT FROM users WHERE id = k.id AND segment = k.segment AND expired_segment >= to_timestamp(k.expiry))` + postgresUpdate
	postgresLookOne  = postgresInsert + `SELECT k.id, k.segment, to_timestamp(k.expiry) FROM (VALUES ($1::text, $2::text, $3::bigint))` + postgresUnlessHeld
	postgresLookMany = postgresInsert + `SELECT k.id, k.segment, to_timestamp(k.expiry) FROM unnest($1::text[], $2::text[], $3::bigint[])` + postgresUnlessHeld
)

// statements write one membership, and those of three arrays.
type statements struct{ one, many string }

var (
	upserting    = statements{postgresOne, postgresMany}
	lookingFirst = statements{postgresLookOne, postgresLookMany}
)

// postgresPeer is one server with the settings of this module's own: fsync is on.
func postgresPeer() Peer {
	return Peer{
		Name: "postgresql", Durability: "synced by one", Copies: 1,
		Missing: PostgresMissing,
		Start: func(ctx context.Context, o Setup) (*drive.Service, error) {
			server, err := pglocal.Start(ctx, pglocal.Options{Dir: o.Dir, Port: o.Nodes.Port})
			if err != nil {
				return nil, err
			}
			pool, err := PostgresPool(ctx, server.URL())
			if err != nil {
				server.Stop()
				return nil, err
			}
			return &drive.Service{
				Pids: []int{server.Pid()},
				Open: OpenPostgres(pool),
				Stop: func() error { pool.Close(); server.Stop(); return nil },
			}, nil
		},
	}
}

// PostgresPool connects to a database, and creates the table users.
func PostgresPool(ctx context.Context, url string) (*pgxpool.Pool, error) {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	config.MinConns, config.MaxConns = postgresPoolMax, postgresPoolMax
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	if _, err := pool.Exec(ctx, postgresTable); err != nil {
		pool.Close()
		return nil, fmt.Errorf("creating the table: %w", err)
	}
	return pool, nil
}

// postgresSender inserts one row, or the rows of arrays, each time over a connection of the pool.
type postgresSender struct {
	ctx  context.Context
	pool *pgxpool.Pool
	load drive.Workload
	with statements
}

// OpenPostgres opens senders that share a pool.
func OpenPostgres(pool *pgxpool.Pool) drive.Opener { return upserting.opener(pool) }

// OpenPostgresLookingFirst is [OpenPostgres] with statements that leave a row alone, and unlocked, if it lasts long enough.
func OpenPostgresLookingFirst(pool *pgxpool.Pool) drive.Opener { return lookingFirst.opener(pool) }

func (with statements) opener(pool *pgxpool.Pool) drive.Opener {
	return func(ctx context.Context, _ int, w drive.Workload) (drive.Sender, error) {
		return postgresSender{ctx, pool, w, with}, nil
	}
}

func (s postgresSender) Send(batch []drive.Membership, due time.Time, t *drive.Tally) (pause time.Duration) {
	return t.Count(s.with.write(s.ctx, s.pool, s.load, batch), due, len(batch))
}

// Upsert writes a batch in one statement.
func Upsert(ctx context.Context, pool *pgxpool.Pool, load drive.Workload, batch []drive.Membership) error {
	return upserting.write(ctx, pool, load, batch)
}

func (with statements) write(ctx context.Context, pool *pgxpool.Pool, load drive.Workload, batch []drive.Membership) error {
	// ON CONFLICT demands each row once; and in one order, or two transactions may wait for each
	// other.
	rows := distinct(batch)
	users, segments, expiries := make([]string, len(rows)), make([]string, len(rows)), make([]int64, len(rows))
	var id, title [32]byte
	for i, m := range rows {
		users[i], segments[i], expiries[i] = string(load.AppendID(id[:0], m)), string(load.AppendTitle(title[:0], m)), m.Expiry
	}
	if len(rows) == 1 {
		_, err := pool.Exec(ctx, with.one, users[0], segments[0], expiries[0])
		return err
	}
	_, err := pool.Exec(ctx, with.many, users, segments, expiries)
	return err
}

func (s postgresSender) Close() {} // the pool stays
