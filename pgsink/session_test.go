package pgsink

import (
	"maps"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pgurl"
	"headcount/internal/resync"
	"headcount/internal/testenv"
	"headcount/internal/testenv/bouncer"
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
	conn := connect(t, url)
	for _, setting := range settings {
		if _, err := conn.Exec(soon(t), `ALTER DATABASE `+conn.Config().Database+` SET `+setting); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAFlushHasTheLimitsOfTheURLAndNotOfTheDatabase(t *testing.T) {
	testenv.Slow(t)
	for name, route := range routes {
		t.Run(name, func(t *testing.T) {
			url := newDatabase(t)
			mustMigrate(t, url)
			execute(t, url, `CREATE TABLE seen (settings text);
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
			outbox := newLog(1)
			stop := lead(t, s, testStream, outbox)
			outbox.append(put("u", "s", 1))
			eventually(t, "the outbox drained", outbox.isDrained)
			stop()
			if got, want := query[string](t, url, `TABLE seen`), "2min, 2s, 30s, read committed, UTF8"; got != want {
				t.Errorf("the flush had %s, want %s", got, want)
			}
			for range 2 { // the pooler's connections
				var left string
				conn := connect(t, routed+"&client_encoding=UTF8&standard_conforming_strings=on")
				if _, err := conn.Exec(soon(t), `BEGIN`); err != nil {
					t.Fatal(err)
				}
				if err := conn.QueryRow(soon(t), `SHOW statement_timeout`).Scan(&left); err != nil || left != "9s" {
					t.Errorf("another client has the statement_timeout %q (%v)", left, err)
				}
			}
		})
	}
}

// A resync that waits for memory reads no further, although the rest of the rows are in the socket's buffer.
func TestAReaderMayPause(t *testing.T) {
	t.Parallel()
	url, o := newDatabase(t), testOptions(t)
	mustMigrate(t, url)
	execute(t, url, `INSERT INTO users (id, segment, expired_segment) VALUES ('ann', 's', 'infinity')`)
	o.StatementTimeout = time.Second
	read := memberships{}
	err := mustOpen(t, url, o).Database().Members(soon(t), resync.Mark{}, "s", func(id []byte, _ int64) error {
		time.Sleep(o.StatementTimeout * 3 / 2)
		read[membership{string(id), "s"}] = 1
		return nil
	})
	if err != nil || !maps.Equal(read, memberships{{"ann", "s"}: 1}) {
		t.Errorf("%v (%v)", read, err)
	}
}

func TestAStatementOutsideOfATransactionHasNoLimit(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	mustMigrate(t, url)
	writer := connect(t, url)
	if _, err := writer.Exec(soon(t), `BEGIN; LOCK users IN ROW EXCLUSIVE MODE`); err != nil {
		t.Fatal(err)
	}
	config, err := parseForMigration(url + "&lock_timeout=1&statement_timeout=500")
	if err != nil {
		t.Fatal(err)
	}
	ctx, built := soon(t), make(chan error, 1)
	go func() { built <- pgurl.ExecAlone(ctx, config, `CREATE INDEX CONCURRENTLY ON users (updated_at)`) }()
	time.Sleep(time.Second)
	if _, err := writer.Exec(ctx, `COMMIT`); err != nil {
		t.Error(err)
	}
	if err := <-built; err != nil {
		t.Error(err)
	}
}

// A connection that was opened while the database was read-only stays so.
func TestAPoolDropsItsReadOnlyConnections(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	mustMigrate(t, url)
	alter := "ALTER DATABASE " + mustParseURL(t, url).Path[1:]
	pool := mustOpen(t, url, testOptions(t)).pool
	write := func() error {
		return pool.Transact(soon(t), pgurl.Tx{}, func(tx pgx.Tx) error {
			_, err := tx.Exec(soon(t), `CREATE TABLE written ()`)
			return err
		})
	}
	execute(t, shared.URL(), alter+" SET default_transaction_read_only = on")
	if write() == nil {
		t.Fatal("the database is not read-only")
	}
	execute(t, shared.URL(), alter+" RESET default_transaction_read_only")
	if err := write(); err != nil {
		t.Error(err)
	}
}
