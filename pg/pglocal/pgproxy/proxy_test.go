package pgproxy_test

import (
	"context"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglocal"
	"headcount/pg/pglocal/pgproxy"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startPostgres(t *testing.T) *url.URL {
	dir, err := os.MkdirTemp("", "pgproxy-test-") // PostgreSQL's user cannot reach t.TempDir
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	must(t, os.Chmod(dir, 0o755))
	server, err := pglocal.Start(t.Context(), pglocal.Options{Dir: filepath.Join(dir, "postgres")})
	must(t, err)
	t.Cleanup(server.Stop)
	address, err := url.Parse(server.URL())
	must(t, err)
	return address
}

func connect(t *testing.T, address *url.URL) *pgx.Conn {
	conn, err := pgx.Connect(t.Context(), address.String()+"&default_query_exec_mode=exec")
	must(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) }) // it may be cut
	return conn
}

// insert commits a row: by the end of a pipeline, or by a COMMIT of its own.
func insert(ctx context.Context, conn *pgx.Conn, name string, withCommit bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	run := func(pgx.Tx) error {
		_, err := conn.Exec(ctx, `INSERT INTO names VALUES ($1)`, name)
		return err
	}
	if withCommit {
		return pgx.BeginFunc(ctx, conn, run)
	}
	return run(nil)
}

// Tests that count on a harm are worth nothing if it strikes on the other side of the commit.
func TestHarmStrikesOnceAndWhereItSays(t *testing.T) {
	database := startPostgres(t)
	direct := connect(t, database)
	_, err := direct.Exec(t.Context(), `CREATE TABLE names (name text)`)
	must(t, err)
	proxy, err := pgproxy.Listen("127.0.0.1:0", database.Host)
	must(t, err)
	defer proxy.Close()
	through := *database
	through.Host = proxy.Address()

	stored := func(name string) (found bool) {
		if err := direct.QueryRow(t.Context(), `SELECT count(*) > 0 FROM names WHERE name = $1`, name).Scan(&found); err != nil {
			t.Error(err)
		}
		return found
	}
	storedWhileHeld := make(chan bool, 1)
	long := strings.Repeat("long ", 200)
	for name, c := range map[string]struct {
		harm              pgproxy.Harm
		answered, applied bool
	}{
		"before the sync":  {pgproxy.Harm{Mark: []byte("before")}, false, false},
		"after the sync":   {pgproxy.Harm{Mark: []byte("after"), Answered: true}, false, true},
		"before the end":   {pgproxy.Harm{Mark: []byte("before"), AtCommit: true}, false, false},
		"after the end":    {pgproxy.Harm{Mark: []byte("after"), AtCommit: true, Answered: true}, false, true},
		long:               {pgproxy.Harm{BytesMin: len(long)}, false, false},
		"held for a while": {pgproxy.Harm{Mark: []byte("held"), Hold: func() { storedWhileHeld <- stored("held for a while") }}, true, true},
	} {
		conn, before := connect(t, &through), proxy.Done()
		proxy.Arm(&c.harm)
		for range 20 { // together they are long enough
			must(t, insert(t.Context(), conn, "spared", c.harm.AtCommit))
		}
		err := insert(t.Context(), conn, name, c.harm.AtCommit)
		if applied := stored(name); (err == nil) != c.answered || applied != c.applied {
			t.Errorf("%.20s: error %v, applied %t", name, err, applied)
		}
		must(t, insert(t.Context(), connect(t, &through), name, c.harm.AtCommit))
		if harms := proxy.Done() - before; harms != 1 {
			t.Errorf("%.20s: %d harms, want 1", name, harms)
		}
	}
	if len(storedWhileHeld) == 0 || <-storedWhileHeld {
		t.Error("the commit was not held")
	}

	conn := connect(t, &through)
	if proxy.Close(); conn.Ping(t.Context()) == nil {
		t.Error("a connection outlives the proxy")
	}
}
