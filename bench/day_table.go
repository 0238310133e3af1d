package main

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/internal/testenv/population"
	"headcount/pg/pglocal"
)

const (
	// Above the first node's port.
	dayPostgresPorts = 30
	dayRedisPort     = 40

	// statisticsDelay is longer than the ten seconds for which an idle backend may keep its counts to itself.
	statisticsDelay = 11 * time.Second

	// The advice of docs/POSTGRES.md#tuning that depends on the table. Package pglocal sets the rest.
	keyBytesPerRow = 50
	postgresWALMB  = `SELECT greatest(8192, 2 * pg_total_relation_size('users') / 1048576)`

	postgresCounters = `
SELECT n_tup_ins, n_tup_del, n_tup_upd, n_tup_hot_upd, (pg_current_wal_insert_lsn() - '0/0')::bigint
FROM pg_stat_user_tables WHERE relid = 'users'::regclass`
)

// dayTable is the table users in a PostgreSQL of its own, with the writes that are to reach it.
type dayTable struct {
	name   string
	server *pglocal.Server
	conn   *pgx.Conn
	stated counters

	drawing sync.Mutex // guards the rest during a turn
	day     *population.Day
	writes  float64 // since the costs were stated
}

// counters are PostgreSQL's own.
type counters struct{ inserted, deleted, updated, hot, walBytes, microseconds float64 }

func (r *dayRun) addTable(ctx context.Context, name string) (*dayTable, error) {
	server, err := pglocal.Start(ctx, pglocal.Options{
		Dir: filepath.Join(r.nodes.Dir, "postgresql-"+name), Port: r.nodes.Port + dayPostgresPorts + len(r.tables),
		SharedBuffersMB: r.people.Memberships * keyBytesPerRow >> 20,
	})
	if err != nil {
		return nil, err
	}
	r.stops = append(r.stops, func() error { server.Kill(); return nil }) // nothing of it is kept
	conn, err := pgx.Connect(ctx, server.URL())
	if err != nil {
		return nil, err
	}
	r.stops = append(r.stops, func() error { return conn.Close(context.WithoutCancel(ctx)) })
	r.tables = append(r.tables, &dayTable{name: name, server: server, conn: conn, day: r.people.Day()})
	return r.tables[len(r.tables)-1], nil
}

// load fills the table, and renews it once, after which it has these expiries.
func (t *dayTable) load(ctx context.Context, people *population.Population, expiry func(population.Membership) int64) error {
	err := peers.WithoutIndexes(ctx, t.conn, func(ctx context.Context) error {
		if err := peers.CopyPopulation(ctx, t.conn, people, func(m population.Membership) int64 { return expiry(m) - peers.RenewalDays*daySeconds }); err != nil {
			return err
		}
		return peers.RenewPopulation(ctx, t.conn)
	})
	if err == nil {
		err = t.tuneWAL(ctx)
	}
	if err == nil {
		err = drive.Sleep(ctx, statisticsDelay)
	}
	if err == nil {
		t.stated, err = t.counters(ctx)
	}
	if err != nil {
		return fmt.Errorf("filling the table of %s: %w", t.name, err)
	}
	return nil
}

// tuneWAL fits max_wal_size to the filled table.
func (t *dayTable) tuneWAL(ctx context.Context) error {
	var megabytes int64
	if err := t.conn.QueryRow(ctx, postgresWALMB).Scan(&megabytes); err != nil {
		return err
	}
	if _, err := t.conn.Exec(ctx, fmt.Sprintf(`ALTER SYSTEM SET max_wal_size = '%dMB'`, megabytes)); err != nil {
		return err
	}
	_, err := t.conn.Exec(ctx, `SELECT pg_reload_conf()`)
	return err
}

// next returns the next write, with the expiry that a cluster would give it.
func (t *dayTable) next() drive.Membership {
	t.drawing.Lock()
	defer t.drawing.Unlock()
	t.writes++
	m := t.day.Next()
	return drive.Membership{User: uint32(m.User), Segment: uint32(m.Segment), Expiry: time.Now().Unix() + defaultLifetime}
}

func (t *dayTable) counters(ctx context.Context) (counters, error) {
	c, err := readCounters(ctx, t.conn)
	c.microseconds = float64(local.ProcessorTime([]int{t.server.Pid()}).Microseconds())
	return c, err
}

func readCounters(ctx context.Context, conn *pgx.Conn) (c counters, err error) {
	err = conn.QueryRow(ctx, postgresCounters).Scan(&c.inserted, &c.deleted, &c.updated, &c.hot, &c.walBytes)
	return c, err
}

// stateCosts states what the writes since its last call have cost, if there were any.
func (t *dayTable) stateCosts(ctx context.Context, subject string, found *report.Jobs) error {
	now, err := t.counters(ctx)
	if err != nil || t.writes == 0 {
		return err
	}
	of, updated := subject+", "+t.name+", ", now.updated-t.stated.updated
	found.State(of+"rows inserted per write", (now.inserted-t.stated.inserted)/t.writes)
	found.State(of+"rows updated per write", updated/t.writes)
	found.State(of+"HOT fraction of updates", (now.hot-t.stated.hot)/max(1, updated))
	found.State(of+"WAL bytes per write", (now.walBytes-t.stated.walBytes)/t.writes)
	found.State(of+"PostgreSQL's CPU µs per write", (now.microseconds-t.stated.microseconds)/t.writes)
	t.stated, t.writes = now, 0
	return nil
}

// check counts the rows, and those among them that have the expiry of a write.
func (t *dayTable) check(ctx context.Context, held holding) error {
	var rows, written, added int64
	const sql = `SELECT count(*), count(*) FILTER (WHERE expired_segment > to_timestamp($1::bigint)) FROM users`
	if err := t.conn.QueryRow(ctx, sql, held.filled+heldLifetimeMax).Scan(&rows, &written); err != nil {
		return err
	}
	for _, users := range t.day.Added {
		added += users
	}
	if wantRows, wantWritten := int64(held.people.Memberships)+added, int64(t.day.Renewed)+added; rows != wantRows || written != wantWritten {
		return fmt.Errorf("the table of %s has %d rows, of which %d are new or renewed, want %d and %d", t.name, rows, written, wantRows, wantWritten)
	}
	return nil
}
