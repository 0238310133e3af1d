package pgsink

import (
	"errors"
	neturl "net/url"
	"strings"
	"testing"

	"headcount/internal/testenv/pgtest"
)

func TestTryNamesWhatWouldStopTheCopy(t *testing.T) {
	t.Parallel()
	admin, role := pgtest.NewDatabase(t), pgtest.UniqueName("trier_")
	as := mustParseURL(t, admin)
	as.User = neturl.UserPassword(role, "p")
	for _, step := range []struct{ sql, want string }{
		{`SELECT`, "password authentication failed"},
		{`CREATE ROLE trier LOGIN PASSWORD 'p'; REVOKE CREATE ON SCHEMA public FROM PUBLIC`, "may not create tables"},
		{`GRANT CREATE ON SCHEMA public TO trier`, ""},
		{`CREATE TABLE users ()`, "another application"},
		{`DROP TABLE users; ALTER ROLE trier SET default_transaction_read_only = on`, "read-only"},
		{`ALTER ROLE trier RESET ALL`, ""},
		{"migrate", "permission denied"},
		{`GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN SCHEMA public TO trier`, "may not write"},
		{`GRANT DELETE ON users, headcount_cursor, quarantine TO trier`, ""},
	} {
		if step.sql == "migrate" {
			mustMigrate(t, admin)
		} else {
			pgtest.Exec(t, admin, strings.ReplaceAll(step.sql, "trier", role))
		}
		if err := Try(pgtest.Soon(t), as.String()); (err == nil) != (step.want == "") || err != nil && !strings.Contains(err.Error(), step.want) {
			t.Errorf("after %s: %v, want %q", step.sql, err, step.want)
		}
	}
	pgtest.Exec(t, admin, `UPDATE headcount_schema SET version = version + 100`)
	if err := Try(pgtest.Soon(t), as.String()); !errors.Is(err, ErrSchemaNewer) {
		t.Errorf("with a newer schema: %v", err)
	}
}
