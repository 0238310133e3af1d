package pgsink

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/migrate"
)

func requireVersion(t *testing.T, url string, want int) {
	t.Helper()
	version, err := SchemaVersion(pgtest.Soon(t), url)
	if err != nil {
		t.Fatal(err)
	}
	if version != want {
		t.Fatalf("schema version %d, want %d", version, want)
	}
}

func countTables(t *testing.T, url string) int64 {
	t.Helper()
	return pgtest.Query[int64](t, url, `SELECT count(*) FROM pg_tables WHERE tablename IN ('users', 'headcount_cursor', 'quarantine')`)
}

func TestMigrateUpDownUp(t *testing.T) {
	t.Parallel()
	url, newest := pgtest.NewDatabase(t), migrate.Newest
	requireVersion(t, url, 0)
	mustMigrate(t, url)
	requireVersion(t, url, newest)
	mustMigrate(t, url)
	for version := newest - 1; version >= 0; version-- {
		if err := MigrateDown(pgtest.Soon(t), url, 1); err != nil {
			t.Fatal(err)
		}
		requireVersion(t, url, version)
	}
	if left := countTables(t, url); left != 0 {
		t.Fatalf("%d tables left at version 0", left)
	}
	mustMigrate(t, url)
	if err := MigrateDown(pgtest.Soon(t), url, 1000); err != nil {
		t.Fatal(err)
	}
	requireVersion(t, url, 0)
	mustMigrate(t, url)
	requireVersion(t, url, newest)
	if have := countTables(t, url); have != 3 {
		t.Fatalf("%d tables, want 3", have)
	}
	if err := MigrateDown(pgtest.Soon(t), url, 0); err == nil {
		t.Fatal("0 steps were taken")
	}
}

func TestMigrateConcurrently(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	var group sync.WaitGroup
	for range 3 {
		group.Go(func() {
			if err := MigrateUp(pgtest.Soon(t), url); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	requireVersion(t, url, migrate.Newest)
}

func TestNewerSchemaIsRefused(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `INSERT INTO headcount_schema (version, name) VALUES (1000, 'from the future')`)
	if err := MigrateUp(pgtest.Soon(t), url); !errors.Is(err, ErrSchemaNewer) || !strings.Contains(err.Error(), "1000") {
		t.Fatalf("up: %v", err)
	}
	if err := MigrateDown(pgtest.Soon(t), url, 1); !errors.Is(err, ErrSchemaNewer) {
		t.Fatalf("down: %v", err)
	}

	s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
	outbox.Append(put("u", "s", 1))
	lead(t, s, testStream, outbox)
	pgtest.Eventually(t, "the reason shows", func() bool { return strings.Contains(s.Status().LastError, "newer") })
	if s.Status().Flushes != 0 {
		t.Fatal("flushed into a schema it does not know")
	}

	pgtest.Exec(t, url, `DELETE FROM headcount_schema WHERE version = 1000`)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
}

func TestFailedMigrationLeavesNothing(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	pgtest.Exec(t, url, `CREATE TABLE quarantine (somebody_elses int)`)
	if err := MigrateUp(pgtest.Soon(t), url); err == nil || !strings.Contains(err.Error(), "quarantine") || !strings.Contains(err.Error(), "rename") {
		t.Fatalf("up: %v", err)
	}
	requireVersion(t, url, 2)
	pgtest.Exec(t, url, `DROP TABLE quarantine`)
	mustMigrate(t, url)
	requireVersion(t, url, migrate.Newest)
}
