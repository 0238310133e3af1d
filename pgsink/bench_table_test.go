package pgsink

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/testenv/pgtest"
	"headcount/internal/testenv/population"
)

// benchTable is the table users with the population pair.
type benchTable struct {
	url    string
	people *population.Population
	conn   *pgx.Conn
}

const (
	// The indexes are built after the load, which is quicker, and as full as random insertions leave them.
	sqlBenchStrip   = `ALTER TABLE users DROP CONSTRAINT users_pkey; DROP INDEX users_segment_expires_by`
	sqlBenchIndexes = `
SET LOCAL maintenance_work_mem = '1GB';
ALTER TABLE users ADD PRIMARY KEY (id, segment) WITH (fillfactor = 70);
CREATE INDEX users_segment_expires_by ON users (segment, expires_by);
ALTER INDEX users_pkey RESET (fillfactor)`

	sqlWALBytes = `SELECT (pg_current_wal_lsn() - '0/0')::bigint`
)

// loadBenchTable leaves a table that an earlier run has loaded as it is.
func loadBenchTable(b *testing.B) *benchTable {
	t := &benchTable{url: *benchPostgres, people: population.Pair(float64(*benchRows) / float64(population.Pair(1).Memberships))}
	if t.url == "" {
		t.url = pgtest.NewDatabase(b)
	}
	mustMigrate(b, t.url)
	t.conn = pgtest.Connect(b, t.url)
	loaded := fmt.Sprintf("BenchmarkCopy -rows %d", *benchRows)
	if pgtest.Query[string](b, t.url, `SELECT coalesce(obj_description('users'::regclass), '')`) == loaded {
		return t
	}
	if pgtest.Query[bool](b, t.url, `SELECT EXISTS (SELECT FROM users)`) {
		b.Fatal("the table users has other rows: give -postgres an empty database")
	}
	now := time.Now().Unix()
	rows := pgx.CopyFromSlice(t.people.Memberships, func(i int) ([]any, error) {
		r := t.record(t.people.At(i), now)
		return []any{r.ID, r.Segment, time.Unix(r.Expiry, 0)}, nil
	})
	t.execute(b, `BEGIN; `+sqlBenchStrip)
	if _, err := t.conn.CopyFrom(b.Context(), pgx.Identifier{"users"}, []string{"id", "segment", "expired_segment"}, rows); err != nil {
		b.Fatal(err)
	}
	t.execute(b, sqlBenchIndexes+`; COMMENT ON TABLE users IS '`+loaded+`'; COMMIT`)
	t.execute(b, `VACUUM ANALYZE users`)
	return t
}

// pgtest.Exec takes as long as it needs.
func (t *benchTable) execute(b *testing.B, sql string) {
	if _, err := t.conn.Exec(b.Context(), sql); err != nil {
		b.Fatalf("%s: %v", sql, err)
	}
}

// checkpoint returns the position of the WAL afterwards.
func (t *benchTable) checkpoint(b *testing.B) int64 {
	t.execute(b, `CHECKPOINT`)
	return pgtest.Query[int64](b, t.url, sqlWALBytes)
}

func (t *benchTable) record(m population.Membership, from int64) fsm.Record {
	return fsm.Record{Op: fsm.OpPut, ID: population.AppendID(nil, m.User), Segment: []byte(t.people.Titles[m.Segment]), Expiry: from + m.Lifetime}
}

// inserts returns memberships of users who are not in the table.
func (t *benchTable) inserts(rows int) []fsm.Record {
	records, first, now := make([]fsm.Record, rows), t.people.Users+rand.IntN(1<<50), time.Now().Unix()
	for i := range records {
		m := t.people.At(i % t.people.Memberships)
		m.User = first + i
		records[i] = t.record(m, now)
	}
	return records
}

// renewals returns memberships from all over the table, each later than it is there.
func (t *benchTable) renewals(rows int) []fsm.Record {
	records, now := make([]fsm.Record, rows), time.Now().Unix()
	for i := range records {
		m := t.people.At(rand.IntN(t.people.Memberships))
		m.Lifetime = population.LifetimeMax
		records[i] = t.record(m, now)
	}
	return records
}
