// Package pgtest gives the tests of a package one real PostgreSQL, and each of them a database of its own. TestMain calls [Run],
// and each test calls [NewDatabase].
package pgtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglocal"
)

var shared *pglocal.Server

// ServerURL leads to a database that belongs to no test.
func ServerURL() string { return shared.URL() }

// Run starts the shared server, runs the tests, and returns their exit status. Call it from TestMain.
func Run(m *testing.M) int {
	dir, err := ReachableDir()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	shared, err = pglocal.Start(context.Background(), pglocal.Options{Dir: filepath.Join(dir, "postgres")})
	if err != nil {
		fmt.Fprintf(os.Stderr, "these tests need a real PostgreSQL: %v\n", err)
		return 1
	}
	defer shared.Stop()
	return m.Run()
}

// ReachableDir makes a directory that PostgreSQL's user can reach too.
func ReachableDir() (string, error) {
	dir, err := os.MkdirTemp("", "pgtest-")
	if err != nil {
		return "", err
	}
	return dir, os.Chmod(dir, 0o755)
}

// Patience is how long a test waits for anything.
const Patience = 60 * time.Second

// Soon returns a context that ends after [Patience].
func Soon(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	t.Cleanup(cancel)
	return ctx
}

// Eventually polls until the condition holds.
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(Patience)
	for !condition() {
		if time.Now().After(deadline) {
			t.Fatalf("not within %s: %s", Patience, what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// Connect returns a connection that is closed with the test.
func Connect(t testing.TB, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(Soon(t), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// Exec runs statements.
func Exec(t testing.TB, url, sql string, arguments ...any) {
	t.Helper()
	conn := Connect(t, url)
	if _, err := conn.Exec(Soon(t), sql, arguments...); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	_ = conn.Close(context.Background())
}

// Query returns one value.
func Query[T any](t testing.TB, url, sql string, arguments ...any) (value T) {
	t.Helper()
	conn := Connect(t, url)
	if err := conn.QueryRow(Soon(t), sql, arguments...).Scan(&value); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	_ = conn.Close(context.Background())
	return value
}
