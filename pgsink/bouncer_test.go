package pgsink

import (
	"strings"
	"testing"

	"headcount/internal/testenv/bouncer"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/migrate"
)

func throughBouncer(t *testing.T, database string) string {
	t.Helper()
	return bouncer.InTransactionMode(t, database, 0)
}

// Through a pooler that gives every transaction another connection, all is as without it:
// the schema, flushes of leaders that overlap, and rows that PostgreSQL refuses.
func TestThroughAPoolerInTransactionMode(t *testing.T) {
	database := pgtest.NewDatabase(t)
	pooled := throughBouncer(t, database)
	for range 2 {
		if err := MigrateDown(pgtest.Soon(t), pooled, 1000, true); err != nil {
			t.Fatal(err)
		}
		mustMigrate(t, pooled)
	}
	requireVersion(t, pooled, migrate.Newest)
	runModel(t, 1, database, pooled)

	s, outbox := mustOpen(t, pooled, testOptions(t)), copytest.NewLog(2)
	stop := lead(t, s, Stream{"another", 1}, outbox)
	outbox.Append(put("good", "s", 1), put("nul\x00", "s", 1), put("also good", "s", 1), erase("nobody"))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	stop()
	if n := pgtest.Query[int64](t, database, `SELECT count(*) FROM users WHERE id IN ('good', 'also good')`); n != 2 {
		t.Errorf("%d of two good rows are there", n)
	}
	if n := pgtest.Query[int64](t, database, `SELECT count(*) FROM quarantine`); n != 1 {
		t.Errorf("%d rows are in the quarantine, want one", n)
	}
}

func TestAPoolersRefusalNamesTheOption(t *testing.T) {
	const option = "default_query_exec_mode=exec"
	s := mustOpen(t, strings.TrimSuffix(throughBouncer(t, pgtest.NewDatabase(t)), "&"+option), testOptions(t))
	defer lead(t, s, Stream{"pooled", 0}, copytest.NewLog(2))()
	pgtest.Eventually(t, "the failure names the option", func() bool { return strings.Contains(s.Failure(0), option) })
}
