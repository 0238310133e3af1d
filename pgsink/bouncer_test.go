package pgsink

import (
	"strings"
	"testing"

	"headcount/internal/testenv/bouncer"
)

func throughBouncer(t *testing.T, database string) string {
	t.Helper()
	return bouncer.InTransactionMode(t, database, 0)
}

// Through a pooler that gives every transaction another connection, all is as without it:
// the schema, flushes of leaders that overlap, and rows that PostgreSQL refuses.
func TestThroughAPoolerInTransactionMode(t *testing.T) {
	database := newDatabase(t)
	pooled := throughBouncer(t, database)
	for range 2 {
		if err := MigrateDown(soon(t), pooled, 1000); err != nil {
			t.Fatal(err)
		}
		mustMigrate(t, pooled)
	}
	requireVersion(t, pooled, newest(t))
	runModel(t, 1, database, pooled)

	s, outbox := mustOpen(t, pooled, testOptions(t)), newLog(2)
	stop := lead(t, s, Stream{"another", 1}, outbox)
	outbox.append(put("good", "s", 1), put("nul\x00", "s", 1), put("also good", "s", 1), erase("nobody"))
	eventually(t, "the outbox drained", outbox.isDrained)
	stop()
	if n := query[int64](t, database, `SELECT count(*) FROM users WHERE id IN ('good', 'also good')`); n != 2 {
		t.Errorf("%d of two good rows are there", n)
	}
	if n := query[int64](t, database, `SELECT count(*) FROM quarantine`); n != 1 {
		t.Errorf("%d rows are in the quarantine, want one", n)
	}
}

func TestAPoolersRefusalNamesTheOption(t *testing.T) {
	const option = "default_query_exec_mode=exec"
	s := mustOpen(t, strings.TrimSuffix(throughBouncer(t, newDatabase(t)), "&"+option), testOptions(t))
	defer lead(t, s, Stream{"pooled", 0}, newLog(2))()
	eventually(t, "the failure names the option", func() bool { return strings.Contains(s.Failure(0), option) })
}
