package pgsink

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/testenv"
	"headcount/internal/testenv/bouncer"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/pgurl"
)

// routes are the ways to a database.
var routes = map[string]func(*testing.T, string) string{
	"directly":         func(_ *testing.T, url string) string { return url },
	"simple protocol":  func(_ *testing.T, url string) string { return url + "&default_query_exec_mode=simple_protocol" },
	"session mode":     func(t *testing.T, url string) string { return bouncer.InSessionMode(t, url, 0) },
	"transaction mode": throughBouncer,
}

func alterDatabase(t *testing.T, url string, settings ...string) {
	t.Helper()
	conn := pgtest.Connect(t, url)
	for _, setting := range settings {
		if _, err := conn.Exec(pgtest.Soon(t), `ALTER DATABASE `+conn.Config().Database+` SET `+setting); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAFlushHasTheLimitsOfTheURLAndNotOfTheDatabase(t *testing.T) {
	testenv.Slow(t)
	for name, route := range routes {
		t.Run(name, func(t *testing.T) {
			url := pgtest.NewDatabase(t)
			mustMigrate(t, url)
			pgtest.Exec(t, url, `CREATE TABLE seen (settings text);
				CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
					INSERT INTO seen SELECT string_agg(current_setting(name), ', ') FROM unnest(ARRAY['statement_timeout', 'lock_timeout',
						'idle_in_transaction_session_timeout', 'transaction_isolation', 'client_encoding']) AS name;
					RETURN NULL;
				END $$;
				CREATE TRIGGER note AFTER INSERT ON users FOR EACH ROW EXECUTE FUNCTION note()`)
			alterDatabase(t, url, `statement_timeout = '9s'`, `lock_timeout = '9s'`, `idle_in_transaction_session_timeout = '9s'`,
				`default_transaction_isolation = serializable`, `client_encoding = LATIN1`, `standard_conforming_strings = off`)
			routed := route(t, url)
			s := mustOpen(t, routed+"&options=-c%20statement_timeout%3D120s%20--lock-timeout%3D1s&lock_timeout=2s", testOptions(t))
			outbox := copytest.NewLog(1)
			stop := lead(t, s, testStream, outbox)
			outbox.Append(put("u", "s", 1))
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			stop()
			if got, want := pgtest.Query[string](t, url, `TABLE seen`), "2min, 2s, 30s, read committed, UTF8"; got != want {
				t.Errorf("the flush had %s, want %s", got, want)
			}
			for range 2 { // the pooler's connections
				var left string
				conn := pgtest.Connect(t, routed+"&client_encoding=UTF8&standard_conforming_strings=on")
				if _, err := conn.Exec(pgtest.Soon(t), `BEGIN`); err != nil {
					t.Fatal(err)
				}
				if err := conn.QueryRow(pgtest.Soon(t), `SHOW statement_timeout`).Scan(&left); err != nil || left != "9s" {
					t.Errorf("another client has the statement_timeout %q (%v)", left, err)
				}
			}
		})
	}
}

func TestAStatementOutsideOfATransactionHasNoLimit(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	holder := pgtest.Connect(t, url)
	if _, err := holder.Exec(pgtest.Soon(t), `BEGIN; LOCK users IN ROW EXCLUSIVE MODE`); err != nil {
		t.Fatal(err)
	}
	config, err := parseForMigration(url + "&lock_timeout=1&statement_timeout=500")
	if err != nil {
		t.Fatal(err)
	}
	ctx, built := pgtest.Soon(t), make(chan error, 1)
	go func() { built <- pgurl.ExecAlone(ctx, config, `CREATE INDEX CONCURRENTLY ON users (updated_at)`) }()
	time.Sleep(time.Second)
	if _, err := holder.Exec(ctx, `COMMIT`); err != nil {
		t.Error(err)
	}
	if err := <-built; err != nil {
		t.Error(err)
	}
}

// A connection that was opened while the database was read-only stays so.
func TestAPoolDropsItsReadOnlyConnections(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	alter := "ALTER DATABASE " + mustParseURL(t, url).Path[1:]
	pool := mustOpen(t, url, testOptions(t)).db
	write := func() error {
		return pool.Transact(pgtest.Soon(t), pgurl.Tx{}, func(tx pgx.Tx) error {
			_, err := tx.Exec(pgtest.Soon(t), `CREATE TABLE written ()`)
			return err
		})
	}
	pgtest.Exec(t, pgtest.ServerURL(), alter+" SET default_transaction_read_only = on")
	if write() == nil {
		t.Fatal("the database is not read-only")
	}
	pgtest.Exec(t, pgtest.ServerURL(), alter+" RESET default_transaction_read_only")
	if err := write(); err != nil {
		t.Error(err)
	}
}
