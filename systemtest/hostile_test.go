package systemtest

import (
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
	"headcount/internal/testenv/bouncer"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// hostileDefaults are given to a role, so the test's own connections do not have them. Those that the server's
// version lacks are left out: transaction_timeout needs PostgreSQL 17.
const hostileDefaults = `
DO $$
DECLARE setting text[];
BEGIN
    FOREACH setting SLICE 1 IN ARRAY ARRAY[
        ['datestyle', 'German'], ['intervalstyle', 'iso_8601'], ['timezone', 'Pacific/Chatham'], ['client_encoding', 'WIN1252'],
        ['bytea_output', 'escape'], ['extra_float_digits', '-15'], ['standard_conforming_strings', 'off'], ['array_nulls', 'off'],
        ['default_transaction_isolation', 'serializable'], ['exit_on_error', 'on'], ['lock_timeout', '1ms'], ['statement_timeout', '1s'],
        ['transaction_timeout', '1s'], ['idle_in_transaction_session_timeout', '1ms'], ['idle_session_timeout', '%[2]s']
    ] LOOP
        IF current_setting(setting[1], true) IS NOT NULL THEN
            EXECUTE format('ALTER ROLE %[1]s SET %%s = %%L', setting[1], setting[2]);
        END IF;
    END LOOP;
END $$`

// slowUser takes longer to insert than hostileDefaults allow.
const slowUser = `
CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(1.2); RETURN NULL; END $$;
CREATE TRIGGER slow AFTER INSERT ON users FOR EACH ROW WHEN (NEW.id = 'slow') EXECUTE FUNCTION slow()`

func TestHostileDefaultsOfPostgreSQLChangeNothing(t *testing.T) {
	harness.ParallelLight(t)
	t.Run("directly", func(t *testing.T) {
		withHostileDefaults(t, "2s", func(_ testing.TB, database string, _ int) string { return database })
	})
	t.Run("session mode", func(t *testing.T) { withHostileDefaults(t, "2s", bouncer.InSessionMode) })
	t.Run("transaction mode", func(t *testing.T) { withHostileDefaults(t, "0", bouncer.InTransactionMode) })
}

func withHostileDefaults(t *testing.T, idleSession string, route func(testing.TB, string, int) string) {
	database := postgres.NewDatabase(t)
	owner, err := url.Parse(database)
	if err != nil {
		t.Fatal(err)
	}
	role := owner.Path[1:]
	owner.User = url.UserPassword(role, "p")
	postgres.Execute(t, database, fmt.Sprintf(`CREATE ROLE %[1]s LOGIN PASSWORD 'p'; ALTER DATABASE %[1]s OWNER TO %[1]s;`+hostileDefaults, role, idleSession))
	dsn := route(t, owner.String(), harness.FreePorts(t, 1))
	c := harness.StartCluster(t, harness.Settings{PostgresURL: dsn, More: follow.Allowed})
	n, want := c.Nodes[0], workload.Model{}
	headcount := func(args ...string) harness.Result { return harness.Command(t, append(args, "--url", n.Base)...) }
	expiry := time.Now().Add(48 * time.Hour).Unix()
	write := func(id, segment string) {
		workload.MustWriteEventually(t, n, workload.NewRecord(id, segment, expiry))
		want.Write(workload.NewRecord(id, segment, expiry))
	}
	erase := func(id, query string) {
		harness.Eventually(t, 20*time.Second, "an erasure", func() error { return harness.WantReply("DELETE", n.Base+"/users/"+id+query, "", 200, "") })
		want.Forget(id)
	}

	// The copy, with a write and an erasure that PostgreSQL refuses.
	write("José", "München")
	write("Иван", `a\'b`)
	write("sticky-0", "NULL")
	write("suppressed", "NULL")
	workload.VerifySettled(t, c.Nodes, true)
	follow.Watch(t, n, "München")
	postgres.Execute(t, database, slowUser+";"+refuseSticky)
	write("slow", "NULL")
	write("unwanted", "NULL")
	erase("sticky-0", "")
	erase("suppressed", "?suppress=90d")
	workload.VerifySettled(t, c.Nodes, true)

	// Findings.
	postgres.Execute(t, database, `INSERT INTO headcount_cursor (incarnation, shard, index) VALUES ('earlier', -1, 1)`)
	c.AwaitFinding(finding.PostgresGap, "")
	c.AwaitFinding(finding.RowsRefused, "")
	headcount("status", "--check").Want(t, 2, "2 writes that PostgreSQL refused, with 1 erasure")
	postgres.Execute(t, database, releaseQuarantine)
	if table, err := workload.ReadTable(t.Context(), database); err != nil || !maps.Equal(table, want) {
		t.Fatalf("the table has %v (%v), want %v", table, err, want)
	}
	headcount("verify", "--dsn", dsn, "--close-gaps").Want(t, 0, "closed 1 gap")
	c.AwaitNoFinding(finding.PostgresGap)
	c.AwaitNoFinding(finding.RowsRefused)
	postgres.Execute(t, database, `ALTER TABLE quarantine RENAME TO away`)
	c.AwaitFinding(finding.CheckFailed, "")
	if got := headcount("status", "--check"); got.Status == 0 || !strings.Contains(got.Stdout, "the table quarantine or its primary key is missing") {
		t.Errorf("status %d:\n%s", got.Status, got.Stdout)
	}
	postgres.Execute(t, database, `ALTER TABLE away RENAME TO quarantine`)
	c.AwaitNoFinding(finding.CheckFailed)

	// Reading, which a lock holds up beyond the limits. An export of a segment also leaves its connection idle for 3 s.
	line := fmt.Sprintf(`{"ID":"José","segment":"München","expiredSegment":%d}`, expiry)
	whileLocked(t, database, func() { harness.Command(t, "export", "--dsn", dsn, "--no-wait").Want(t, 0, line) })
	headcount("export", "--dsn", dsn, "--segment", "München").Want(t, 0, `"José"`)
	postgres.Execute(t, database, `INSERT INTO users (id, segment, expired_segment) VALUES ('Zoë', 'München', now() + interval '1 day')`)
	whileLocked(t, database, func() {
		headcount("resync").Want(t, 0, "memberships: 5, segments: 3, emptied segments: 0, suppressions: 1")
	})
	headcount("verify", "--dsn", dsn).Want(t, 0, "3 equal")
	if err := harness.WantReply("GET", n.Base+"/users/"+url.PathEscape("Zoë"), "", 200, "München"); err != nil {
		t.Error(err)
	}

	// The feed.
	erase("José", "")
	write("NULL", "München")
	awaitChanges(t, n, "", "José left removed", "José erased", "NULL entered")
}

// whileLocked keeps the table users locked until somebody has waited for it for 1.2 s.
func whileLocked(t *testing.T, database string, do func()) {
	t.Helper()
	locker, err := pgx.Connect(t.Context(), database)
	if err == nil {
		_, err = locker.Exec(t.Context(), `BEGIN; LOCK users`)
	}
	if err != nil {
		t.Fatal(err)
	}
	released := make(chan error, 1)
	go func() {
		defer locker.Close(t.Context())
		_, err := locker.Exec(t.Context(), `SET LOCAL statement_timeout = '1min'; DO $$ BEGIN
			WHILE NOT EXISTS (SELECT FROM pg_locks WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid)) AND NOT granted) LOOP
				PERFORM pg_sleep(0.02);
			END LOOP;
			PERFORM pg_sleep(1.2);
		END $$; COMMIT`)
		released <- err
	}()
	do()
	if err := <-released; err != nil {
		t.Fatalf("waiting for a reader: %v", err)
	}
}
