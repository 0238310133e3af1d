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
		if err := MigrateDown(pgtest.Soon(t), url, 1, false); err != nil {
			t.Fatal(err)
		}
		requireVersion(t, url, version)
	}
	if left := countTables(t, url); left != 0 {
		t.Fatalf("%d tables left at version 0", left)
	}
	mustMigrate(t, url)
	if err := MigrateDown(pgtest.Soon(t), url, 1000, false); err != nil {
		t.Fatal(err)
	}
	requireVersion(t, url, 0)
	mustMigrate(t, url)
	requireVersion(t, url, newest)
	if have := countTables(t, url); have != 3 {
		t.Fatalf("%d tables, want 3", have)
	}
	if err := MigrateDown(pgtest.Soon(t), url, 0, false); err == nil {
		t.Fatal("0 steps were taken")
	}

	t.Log("data is dropped only by force, and a refusal takes no step")
	pgtest.Exec(t, url, `INSERT INTO users VALUES ('ann', 's', 'infinity');
		INSERT INTO headcount_cursor (incarnation, shard, index, aside) VALUES ('i', 0, 7, '{}')`)
	refused := func(steps int, says string) {
		t.Helper()
		if err := MigrateDown(pgtest.Soon(t), url, steps, false); !errors.Is(err, ErrHasRows) || !strings.HasSuffix(err.Error(), says) {
			t.Fatalf("%d steps: %v, want %q", steps, err, says)
		}
		requireVersion(t, url, newest)
	}
	refused(1, "in headcount_cursor.aside")
	pgtest.Exec(t, url, `UPDATE headcount_cursor SET aside = NULL`)
	refused(1000, "in headcount_cursor, users")
	if err := MigrateDown(pgtest.Soon(t), url, 1000, true); err != nil {
		t.Fatal(err)
	}
	requireVersion(t, url, 0)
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
	if err := MigrateDown(pgtest.Soon(t), url, 1, false); !errors.Is(err, ErrSchemaNewer) {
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
