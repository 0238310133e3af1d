package pgsink

import (
	"errors"
	neturl "net/url"
	"strings"
	"testing"

	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
)

// copies reports whether a new Sink copies a row before it fails.
func copies(t *testing.T, url string) bool {
	s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
	defer s.Close()
	defer lead(t, s, Stream{Incarnation: pgtest.UniqueName("tried_")}, outbox)()
	outbox.Append(erase("bob"), put("ann", "s", 1))
	pgtest.Eventually(t, "a flush or a failure", func() bool { return outbox.IsDrained() || s.Status().Errors > 0 })
	return outbox.IsDrained()
}

func TestTryPassesExactlyWhereTheCopyWorks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	role := pgtest.UniqueName("trier_")
	pgtest.Exec(t, pgtest.ServerURL(), "CREATE DATABASE "+role) // its privileges make it unfit for other tests
	admin := pgtest.DatabaseURL(t, role)
	as := mustParseURL(t, admin)
	as.User = neturl.UserPassword(role, "p")
	const ownSchemaAnew = `DROP SCHEMA IF EXISTS trier CASCADE; CREATE SCHEMA AUTHORIZATION trier; ` // it comes first in search_path
	for _, step := range []struct{ sql, want string }{
		{`SELECT`, "password authentication failed"},
		{`CREATE ROLE trier LOGIN PASSWORD 'p'; REVOKE CREATE ON SCHEMA public FROM PUBLIC`, "may not create tables"},
		{`GRANT CREATE ON SCHEMA public TO trier; CREATE TABLE users ()`, "users of another application"},
		{ownSchemaAnew, ""},
		{`DROP TABLE users; ALTER ROLE trier SET default_transaction_read_only = on`, "read-only"},
		{`ALTER ROLE trier RESET ALL; ALTER TABLE trier.users ENABLE ROW LEVEL SECURITY`, ""},
		{`ALTER TABLE trier.users FORCE ROW LEVEL SECURITY`, "row-level security on users"},
		{ownSchemaAnew + `CREATE TABLE trier.quarantine ()`, "quarantine of another application"},
		{ownSchemaAnew + `CREATE PUBLICATION everything FOR ALL TABLES`, "publication"},
		{`DROP PUBLICATION everything; REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC`, "plpgsql"},
		{`ALTER TABLE trier.users OWNER TO CURRENT_USER; GRANT ALL ON trier.users TO trier`, "may not change"},
		{`DROP SCHEMA trier CASCADE; REVOKE CREATE ON SCHEMA public FROM trier`, "may not create tables"},
		{"migrate", "permission denied"},
		{`GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN SCHEMA public TO trier`, "lacks DELETE"},
		{`GRANT DELETE ON users, headcount_cursor, quarantine, headcount_suppressions TO trier`, ""}, // still without plpgsql
		{`ALTER ROLE trier SET client_encoding = LATIN1`, "plpgsql"},
		{`ALTER ROLE trier RESET ALL; REVOKE ALL ON headcount_feed FROM trier, PUBLIC`, "lacks SELECT on headcount_feed"},
		{`GRANT SELECT ON headcount_feed TO trier; REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA public FROM PUBLIC`, "may not execute"},
		{`GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO trier; ALTER TABLE users ENABLE ROW LEVEL SECURITY`, "row-level security on users"},
		{`CREATE POLICY reading ON users FOR SELECT USING (true); CREATE POLICY others ON users TO CURRENT_USER USING (true)`, "row-level security on users"},
		{`CREATE POLICY everything ON users TO trier USING (true)`, ""},
		{`ALTER TABLE headcount_schema ENABLE ROW LEVEL SECURITY`, "row-level security"},
		{`CREATE POLICY everything ON headcount_schema USING (true)`, ""},
		{`CREATE POLICY narrow ON users AS RESTRICTIVE USING (segment = 's')`, "row-level security"},
		{`ALTER ROLE trier BYPASSRLS`, ""},
		{`DELETE FROM headcount_schema WHERE version = 9`, "migrate up"}, // as after an older dump
		{`ALTER TABLE quarantine DROP CONSTRAINT quarantine_pkey`, "ERROR: the table quarantine or its primary key is missing"},
	} {
		if step.sql == "migrate" {
			mustMigrate(t, admin)
		} else {
			pgtest.Exec(t, admin, strings.ReplaceAll(step.sql, "trier", role))
		}
		if err := Try(pgtest.Soon(t), as.String()); (err == nil) != (step.want == "") || err != nil && !strings.Contains(err.Error(), step.want) {
			t.Errorf("after %s: %v, want %q", step.sql, err, step.want)
		}
		if works := copies(t, as.String()); works != (step.want == "") {
			t.Errorf("after %s, the copy works: %t", step.sql, works)
		}
	}
	pgtest.Exec(t, admin, `UPDATE headcount_schema SET version = version + 100`)
	if err := Try(pgtest.Soon(t), as.String()); !errors.Is(err, ErrSchemaNewer) {
		t.Errorf("with a newer schema: %v", err)
	}
}
