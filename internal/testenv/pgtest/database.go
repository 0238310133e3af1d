package pgtest

import (
	"context"
	"crypto/rand"
	"net/url"
	"strings"
	"testing"
	"time"

	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// databasesMax keeps the tests that run at a time within PostgreSQL's 100 connections.
const databasesMax = 6

var (
	databasesInUse = make(chan struct{}, databasesMax)
	// Emptying a database takes a fraction of the time that creating one does.
	spareDatabases = make(chan string, databasesMax)
)

// NewDatabase returns the URL of an empty database on the shared server, which is the test's alone until it ends.
func NewDatabase(t testing.TB) string {
	t.Helper()
	databasesInUse <- struct{}{}
	t.Cleanup(func() { <-databasesInUse })
	var name string
	select {
	case name = <-spareDatabases:
		emptyDatabase(t, name)
	default:
		name = UniqueName("test_")
		Exec(t, ServerURL(), "CREATE DATABASE "+name)
	}
	t.Cleanup(func() { spareDatabases <- name })
	return DatabaseURL(t, name)
}

// UniqueName returns a random name for a database or a role.
func UniqueName(prefix string) string { return prefix + strings.ToLower(rand.Text()) }

// DatabaseURL returns the URL of a database on the shared server.
func DatabaseURL(t testing.TB, name string) string {
	t.Helper()
	u, err := url.Parse(ServerURL())
	if err != nil {
		t.Fatal(err)
	}
	u.Path = name
	return u.String()
}

// emptyDatabase removes what a test has left: sessions that are still at work, settings, and all objects.
func emptyDatabase(t testing.TB, name string) {
	t.Helper()
	conn := Connect(t, DatabaseURL(t, name)+"&default_transaction_read_only=off")
	Eventually(t, "the sessions of the last test end", func() bool {
		ended, err := conn.Exec(Soon(t), `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = $1 AND pid <> pg_backend_pid()`, name)
		if err != nil {
			t.Fatal(err)
		}
		return ended.RowsAffected() == 0
	})
	_, err := conn.Exec(Soon(t), `ALTER DATABASE `+name+` RESET ALL;
		DROP SCHEMA public CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO PUBLIC`)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close(context.Background())
}

// OpenPool returns connections with a node's limits, unless the URL has others.
func OpenPool(t testing.TB, url string) *pgurl.Pool {
	t.Helper()
	limits := pgurl.Limits{Lock: 10 * time.Second, Statement: 30 * time.Second}
	pool, err := pgurl.OpenPool(url, pgurl.PoolOptions{Limits: limits, Connections: 4, IdleMax: time.Minute, Guard: func() string { return pglayout.Guard(nil) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool
}
