//go:build linux

// Package postgres gives tests real PostgreSQL databases: [NewDatabase] on a server that they share, and [StartOwn]
// for a test that stops or breaks its server.
package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglocal"
	"headcount/systemtest/internal/harness"
)

// waitMax bounds starting a server, and a test's own statements. No test judges their speed, and other tests may slow
// them down many times over, so only a hang should reach it.
const waitMax = 5 * time.Minute

// shared is one server for all tests that do not stop it; each has a database of
// its own there. TestMain stops it.
var shared struct {
	sync.Mutex
	server    *pglocal.Server
	dir       string
	databases int
}

// NewDatabase returns the URL of an empty database on the shared server.
func NewDatabase(t testing.TB) string {
	t.Helper()
	shared.Lock()
	defer shared.Unlock()
	if shared.server == nil {
		dir, err := os.MkdirTemp("", "headcount-systemtest-postgres-")
		if err != nil {
			t.Fatalf("making a directory for PostgreSQL: %v", err)
		}
		shared.dir = dir
		OpenTo(t, dir)
		shared.server = startShared(t, dir)
	}
	shared.databases++
	return CreateDatabase(t, shared.server.URL(), fmt.Sprintf("systemtest_%d", shared.databases))
}

// startShared starts a server with connections for several clusters of three nodes at once.
func startShared(t testing.TB, dir string) *pglocal.Server {
	t.Helper()
	port := harness.FreePorts(t, 1)
	server := Start(t, dir, port)
	Execute(t, server.URL(), "ALTER SYSTEM SET max_connections = 300")
	server.Stop()
	return Start(t, dir, port)
}

// CreateDatabase returns the URL of a new, empty database on a server.
func CreateDatabase(t testing.TB, serverURL, name string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitMax)
	defer cancel()
	connection, err := pgx.Connect(ctx, serverURL)
	if err != nil {
		t.Fatalf("connecting to PostgreSQL: %v", err)
	}
	defer func() { _ = connection.Close(ctx) }()
	if _, err := connection.Exec(ctx, "create database "+name); err != nil {
		t.Fatalf("creating database %s: %v", name, err)
	}
	address, err := url.Parse(serverURL)
	if err != nil {
		t.Fatalf("PostgreSQL's URL: %v", err)
	}
	address.Path = "/" + name
	return address.String()
}

// Start starts a server in dir. There is no test without PostgreSQL:
// where its programs are missing, the test fails and says how to get them.
func Start(t testing.TB, dir string, port int) *pglocal.Server {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitMax)
	defer cancel()
	quiet := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	server, err := pglocal.Start(ctx, pglocal.Options{Dir: dir, Port: port, Logger: quiet})
	if err != nil {
		t.Fatalf("starting PostgreSQL (make deps installs its server programs): %v", err)
	}
	return server
}

// Dir returns a new directory that is gone after the test.
func Dir(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	OpenTo(t, filepath.Dir(dir))
	return dir
}

// OpenTo lets every user into a directory: PostgreSQL refuses to run as root, and
// then runs as a user that temporary directories are closed to.
func OpenTo(t testing.TB, dir string) {
	t.Helper()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatalf("opening a directory to PostgreSQL: %v", err)
	}
}

// StopShared is for TestMain, after the last test.
func StopShared() {
	shared.Lock()
	defer shared.Unlock()
	if shared.server == nil {
		return
	}
	shared.server.Stop()
	_ = os.RemoveAll(shared.dir)
}

// Execute runs statements in a database.
func Execute(t testing.TB, databaseURL, sql string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitMax)
	defer cancel()
	address, err := url.Parse(databaseURL)
	if err != nil {
		t.Fatal(err)
	}
	connection, err := pgx.Connect(ctx, databaseURL)
	if err != nil {
		t.Fatalf("connecting to %s: %v", address.Path, err)
	}
	defer func() { _ = connection.Close(ctx) }()
	if _, err := connection.Exec(ctx, sql); err != nil {
		t.Fatal(fmt.Errorf("in %s: %w", address.Path, err))
	}
}

// TryExecute is [Execute] for statements that may fail, and waits ten seconds at most.
func TryExecute(databaseURL, sql string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	connection, err := pgx.Connect(ctx, databaseURL)
	if err != nil {
		return err
	}
	defer func() { _ = connection.Close(ctx) }()
	_, err = connection.Exec(ctx, sql)
	return err
}

// Dump returns the rows of all tables as pg_dump prints them. That program may be missing, or of another version.
func Dump(t testing.TB, databaseURL string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitMax)
	defer cancel()
	connection, err := pgx.Connect(ctx, databaseURL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = connection.Close(ctx) }()
	var statements []string
	if err := connection.QueryRow(ctx, `select array(select format('copy %s to stdout', relid::regclass) from pg_stat_user_tables)`).Scan(&statements); err != nil {
		t.Fatal(err)
	}
	var dump strings.Builder
	for _, sql := range statements {
		if _, err := connection.PgConn().CopyTo(ctx, &dump, sql); err != nil {
			t.Fatal(err)
		}
	}
	return dump.String()
}

// Number returns what a query selects.
func Number(t testing.TB, databaseURL, sql string) (n int64) {
	t.Helper()
	connection, err := pgx.Connect(t.Context(), databaseURL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = connection.Close(t.Context()) }()
	if err := connection.QueryRow(t.Context(), sql).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}
