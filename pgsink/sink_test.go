package pgsink

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	neturl "net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/internal/testenv/scrape"
)

func TestOpenRefusesWhatIsNoURLAndKeepsThePassword(t *testing.T) {
	_, err := OpenWithoutSeat("postgres://user:geheim@host:port/x", Options{})
	if err == nil || strings.Contains(err.Error(), "geheim") {
		t.Fatalf("open: %v", err)
	}
}

func TestRunRefusesAStreamWithoutCursor(t *testing.T) {
	s := mustOpen(t, pgtest.ServerURL(), Options{})
	for _, st := range []Stream{{}, {Incarnation: "\xff"}, {Incarnation: "2f6c", Shard: 1 << 31}} {
		if err := s.Run(t.Context(), st, copytest.NewLog(1)); err == nil {
			t.Errorf("%+v was taken", st)
		}
	}
}

// TestConnectionsAreBoundAndLimited as PostgreSQL sees them; what the URL says goes before.
func TestConnectionsAreBoundAndLimited(t *testing.T) {
	o := Options{Shards: 5, LockTimeout: 3 * time.Second}
	s := mustOpen(t, pgtest.ServerURL()+"&statement_timeout=7s&pool_max_conns=77", o)
	if got := s.db.Config().MaxConns; got != 7 {
		t.Errorf("%d connections at most, want shards + 2", got)
	}
	for name, want := range map[string]string{
		"lock_timeout": "3s", "statement_timeout": "7s", "idle_in_transaction_session_timeout": "30s",
		"application_name": "headcount",
	} {
		var got string
		if err := s.db.QueryRow(pgtest.Soon(t), "SHOW "+name).Scan(&got); err != nil || got != want {
			t.Errorf("%s = %q (%v), want %q", name, got, err, want)
		}
	}
}

func TestStatusAndMetrics(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	o.Shards = 1
	s, outbox := mustOpen(t, pgtest.NewDatabase(t), o), copytest.NewLog(1)
	lead(t, s, testStream, outbox)
	outbox.Append(put("u", "s", 1), put("nul\x00", "s", 1))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)

	status := s.Status()
	if time.Since(status.LastFlush) > pgtest.Patience {
		t.Errorf("last flush at %s", status.LastFlush)
	}
	status.LastFlush = time.Time{}
	text, err := json.Marshal(status)
	want := fmt.Sprintf(`{"reachable":true,"rowsFlushed":1,"flushes":1,"errors":0,"fenced":0,"quarantined":1,`+
		`"streams":[{"incarnation":"2f6c","shard":3,"copying":true,"cursor":%d}]}`, outbox.Last)
	if err != nil || string(text) != want {
		t.Errorf("status: %s (%v)\nwant: %s", text, err, want)
	}

	pgtest.Eventually(t, "the acknowledgement counted", func() bool { return s.stats.acks.Load() == 1 })
	requireMetrics(t, s,
		"headcount_postgres_reachable 1",
		"headcount_postgres_rows_flushed_total 1",
		"headcount_postgres_flushes_total 1",
		"headcount_postgres_quarantined_rows_total 1",
		"headcount_postgres_errors_total 0",
		"headcount_postgres_acks_total 1",
		"headcount_postgres_connections_max 3",
		fmt.Sprintf("headcount_postgres_cursor{shard=\"3\"} %d", outbox.Last),
	)
}

func requireMetrics(t *testing.T, s *Sink, lines ...string) {
	t.Helper()
	out := scrape.Samples(t, s.Collect)
	for _, line := range lines {
		if !strings.Contains("\n"+out, "\n"+line+"\n") {
			t.Errorf("metrics lack %q:\n%s", line, out)
		}
	}
}

// TestRoleThatMayNotMigrate needs no more than docs/POSTGRES.md says.
func TestRoleThatMayNotMigrate(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	as := mustParseURL(t, url)
	role := pgtest.UniqueName("copier_")
	pgtest.Exec(t, url, strings.ReplaceAll(`
CREATE ROLE copier LOGIN PASSWORD 'p';
GRANT SELECT, INSERT, UPDATE, DELETE ON users, headcount_cursor, quarantine TO copier;
GRANT SELECT ON headcount_schema TO copier`, "copier", role))
	as.User = neturl.UserPassword(role, "p")
	s, outbox := mustOpen(t, as.String(), testOptions(t)), copytest.NewLog(1)
	lead(t, s, testStream, outbox)
	outbox.Append(put("u", "s", 1), put("nul\x00", "s", 1), end("v", "s"), erase("w"))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	if status := s.Status(); status.Errors != 0 || status.Quarantined != 1 {
		t.Errorf("status: %+v", status)
	}
}

// warnings collects what is logged.
type warnings struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (w *warnings) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

func (w *warnings) contain(part string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Contains(w.text.String(), part)
}

func TestLooseCommitIsWarnedOf(t *testing.T) {
	t.Parallel()
	logged, o := &warnings{}, testOptions(t)
	o.Logger = slog.New(slog.NewTextHandler(logged, nil))
	s := mustOpen(t, pgtest.NewDatabase(t)+"&synchronous_commit=off", o)
	lead(t, s, testStream, copytest.NewLog(1))
	pgtest.Eventually(t, "the warning", func() bool { return logged.contain("synchronous_commit=off") })
}

// TestTooSlowForLargeBatches: PostgreSQL takes smaller ones, and an entry that is too large by
// itself in several statements.
func TestTooSlowForLargeBatches(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `
CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.002); RETURN NEW; END $$;
CREATE TRIGGER slow BEFORE INSERT ON users FOR EACH ROW EXECUTE FUNCTION slow()`)
	o := testOptions(t)
	o.FlushRowsMax, o.StatementTimeout = 480, 400*time.Millisecond
	s, outbox, model := mustOpen(t, url, o), copytest.NewLog(1), memberships{}
	for i := range 8 {
		rows := make([]fsm.Record, 60)
		for j := range rows {
			rows[j] = put(fmt.Sprintf("user-%d-%d", i, j), "s", 1)
		}
		model.Apply(rows)
		outbox.Append(rows...)
	}
	large := make([]fsm.Record, 480)
	for i := range large {
		large[i] = put(fmt.Sprint("large-", i), "s", 1)
	}
	model.Apply(large)
	outbox.Append(large...)
	outbox.EntriesMax = 9
	lead(t, s, testStream, outbox)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url), model)
	if status := s.Status(); status.Errors == 0 || status.Flushes < 2 {
		t.Errorf("nothing was too slow: %+v", status)
	}
}

// asked notes up to where the entries are that its reader has had.
type asked struct {
	*copytest.Log
	after atomic.Uint64
}

func (a *asked) Next(ctx context.Context, after uint64, rowsMax int) (fsm.OutboxBatch, error) {
	a.after.Store(after)
	return a.Log.Next(ctx, after, rowsMax)
}

// TestTheNextBatchIsMadeReadyMeanwhile: while PostgreSQL works on a large one, and only then.
func TestTheNextBatchIsMadeReadyMeanwhile(t *testing.T) {
	t.Parallel()
	for _, rowsMax := range []int{4, 100} {
		url := pgtest.NewDatabase(t)
		mustMigrate(t, url)
		o := testOptions(t)
		o.FlushRowsMax = rowsMax
		s, outbox := mustOpen(t, url, o), &asked{Log: copytest.NewLog(1)}
		outbox.EntriesMax = 1
		var indexes []uint64
		for i := range 4 {
			name := fmt.Sprint("u", i)
			indexes = append(indexes, outbox.Append(put(name, "a", 1), put(name, "b", 1)))
		}
		conn := pgtest.Connect(t, url)
		if _, err := conn.Exec(pgtest.Soon(t), `BEGIN; LOCK TABLE users`); err != nil {
			t.Fatal(err)
		}
		lead(t, s, testStream, outbox)
		pgtest.Eventually(t, "a flush waits for the lock", func() bool {
			return pgtest.Query[int](t, url, `SELECT count(*) FROM pg_locks WHERE relation = 'users'::regclass AND NOT granted`) > 0
		})
		if rowsMax == 4 {
			pgtest.Eventually(t, "the second batch was asked for", func() bool { return outbox.after.Load() == indexes[0] })
		} else if after := outbox.after.Load(); after != 0 {
			t.Errorf("after a small batch, entries after %d were asked for before it was written", after)
		}
		_ = conn.Close(pgtest.Soon(t))
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
		if rows := pgtest.Query[int](t, url, `SELECT count(*) FROM users`); rows != 8 {
			t.Errorf("%d rows of 8", rows)
		}
	}
}
