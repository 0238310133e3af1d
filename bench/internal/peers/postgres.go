package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"headcount/pglocal"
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
)

// postgresPeer is one server with the settings of this module's own: fsync is on.
func postgresPeer() peer {
	return peer{
		name: "postgresql", durability: "synced by one", copies: 1,
		missing: postgresMissing,
		start: func(ctx context.Context, c *compareCommand, dir string) (*service, error) {
			server, err := pglocal.Start(ctx, pglocal.Options{Dir: dir, Port: c.nodes.Port})
			if err != nil {
				return nil, err
			}
			pool, err := postgresPool(ctx, server.URL())
			if err != nil {
				server.Stop()
				return nil, err
			}
			return &service{
				pids: []int{server.Pid()},
				open: openPostgres(pool),
				stop: func() error { pool.Close(); server.Stop(); return nil },
			}, nil
		},
	}
}

func postgresPool(ctx context.Context, url string) (*pgxpool.Pool, error) {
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
	load workload
}

func openPostgres(pool *pgxpool.Pool) opener {
	return func(ctx context.Context, _ int, w workload) (sender, error) { return postgresSender{ctx, pool, w}, nil }
}

func (s postgresSender) send(batch []membership, due time.Time, t *tally) (pause time.Duration) {
	return t.count(upsert(s.ctx, s.pool, s.load, batch), due, len(batch))
}

// upsert writes a batch in one statement.
func upsert(ctx context.Context, pool *pgxpool.Pool, load workload, batch []membership) error {
	// ON CONFLICT demands each row once; and in one order, or two transactions may wait for each
	// other.
	rows := distinct(batch)
	users, segments, expiries := make([]string, len(rows)), make([]string, len(rows)), make([]int64, len(rows))
	var id, title [32]byte
	for i, m := range rows {
		users[i], segments[i], expiries[i] = string(load.appendID(id[:0], m)), string(load.appendTitle(title[:0], m)), m.expiry
	}
	if len(rows) == 1 {
		_, err := pool.Exec(ctx, postgresOne, users[0], segments[0], expiries[0])
		return err
	}
	_, err := pool.Exec(ctx, postgresMany, users, segments, expiries)
	return err
}

func (s postgresSender) close() {} // the pool stays
