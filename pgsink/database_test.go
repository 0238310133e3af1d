package pgsink

import (
	"context"
	"crypto/rand"
	"net/url"
	"strings"
	"testing"
)

// databasesMax keeps the tests that run at a time within PostgreSQL's 100 connections.
const databasesMax = 6

var (
	databasesInUse = make(chan struct{}, databasesMax)
	// Emptying a database takes a fraction of the time that creating one does.
	spareDatabases = make(chan string, databasesMax)
)

// newDatabase returns the URL of an empty database on the shared server, which is the test's alone until it ends.
func newDatabase(t testing.TB) string {
	t.Helper()
	databasesInUse <- struct{}{}
	t.Cleanup(func() { <-databasesInUse })
	var name string
	select {
	case name = <-spareDatabases:
		emptyDatabase(t, name)
	default:
		name = uniqueName("test_")
		execute(t, shared.URL(), "CREATE DATABASE "+name)
	}
	t.Cleanup(func() { spareDatabases <- name })
	return databaseURL(t, name)
}

func uniqueName(prefix string) string { return prefix + strings.ToLower(rand.Text()) }

func databaseURL(t testing.TB, name string) string {
	t.Helper()
	u, err := url.Parse(shared.URL())
	if err != nil {
		t.Fatal(err)
	}
	u.Path = name
	return u.String()
}

// emptyDatabase removes what a test has left: sessions that are still at work, settings, and all objects.
func emptyDatabase(t testing.TB, name string) {
	t.Helper()
	conn := connect(t, databaseURL(t, name)+"&default_transaction_read_only=off")
	eventually(t, "the sessions of the last test end", func() bool {
		ended, err := conn.Exec(soon(t), `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = $1 AND pid <> pg_backend_pid()`, name)
		if err != nil {
			t.Fatal(err)
		}
		return ended.RowsAffected() == 0
	})
	_, err := conn.Exec(soon(t), `ALTER DATABASE `+name+` RESET ALL;
		DROP SCHEMA public CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO PUBLIC`)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close(context.Background())
}
