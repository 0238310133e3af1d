package pgsink

import (
	"errors"
	neturl "net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/feed"
	"headcount/pg/pglayout"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/migrate"
)

func awaitFailure(t *testing.T, s *Sink, words string) {
	t.Helper()
	pgtest.Eventually(t, "a failure with "+words, func() bool { return strings.Contains(s.Failure(0), words) })
}

// The session goes on, and the cursor is where it was: only the flush itself can notice that the rows are yet to come.
func TestAnErasureWaitsForADumpToBeLoaded(t *testing.T) {
	w, s, _ := watchOne(t)
	w.Write(put("ann", "s", farOff))
	after := w.Expect(s, "", "ann entered")
	w.Drain()
	pgtest.Exec(t, w.URL, `CREATE TABLE dumped AS TABLE users; TRUNCATE users; ALTER TABLE users DROP CONSTRAINT users_pkey`)
	w.Write(erase("ann"))
	awaitFailure(t, s, "users or its primary key is missing")
	if page, err := s.Feed().Read(pgtest.Soon(t), feed.Query{After: after, Limit: 1}); err == nil {
		t.Errorf("the feed gives %+v", page)
	}
	pgtest.Exec(t, w.URL, `INSERT INTO users TABLE dumped; ALTER TABLE users ADD PRIMARY KEY (id, segment)`)
	w.Expect(s, after, "ann left removed", "ann erased")
	w.Await(`NOT EXISTS (TABLE users)`)
}

func TestAnotherDatabaseIsLeftAloneUntilItIsAccepted(t *testing.T) {
	for name, replace := range map[string]string{
		"empty":             `DROP SCHEMA public CASCADE; CREATE SCHEMA public`,
		"another cluster's": `UPDATE headcount_cursor SET incarnation = 'theirs'; TRUNCATE users`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatching(t, 1)
			w.Shards[0].Window = 100
			s := w.open(w.URL, testOptions(t))
			w.lead(s, 0)
			w.Write(put("ann", "s", farOff))
			w.Drain()
			w.Change(func(f *feed.Facts) { f.Owners = []string{"it's $$ an ancestor", f.Incarnation} })
			w.Write(put("bob", "s", farOff))
			w.Drain()
			pgtest.Exec(t, w.URL, replace)
			const size = `SELECT sum(pg_relation_size(oid))::text || count(*) FROM pg_class WHERE relname ~ '^(users|pg_am$)'`
			before := pgtest.Query[string](t, w.URL, size)
			w.Write(put("eve", "s", farOff))
			awaitFailure(t, s, "not the database")
			if after := pgtest.Query[string](t, w.URL, size); after != before {
				t.Errorf("it was written: %s, was %s", after, before)
			}
			w.Change(func(f *feed.Facts) { f.Owners = nil })
			w.Drain()
			w.Await(`count(*) = 3 FROM users`)
		})
	}
}

func TestNoContentOfTheWatchesCausesAPanic(t *testing.T) {
	w, s, _ := watchOne(t)
	pgtest.Exec(t, w.URL, `ALTER TABLE headcount_watches DROP CONSTRAINT headcount_watches_pkey;
		INSERT INTO headcount_watches OVERRIDING SYSTEM VALUE SELECT number, 'twice', since, seeding FROM headcount_watches`)
	w.Write(put("ann", "s", farOff))
	awaitFailure(t, s, "a number twice")
}

func TestOnlyAnOperatorAddsToAPublication(t *testing.T) {
	t.Parallel()
	w := newWatching(t, 1)
	mustMigrate(t, w.URL)
	if err := MigrateDown(pgtest.Soon(t), w.URL, migrate.Newest-migrate.Suppressions, true); err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, w.URL, `CREATE PUBLICATION everything FOR ALL TABLES`)
	defer pgtest.Exec(t, w.URL, `DROP PUBLICATION everything`)
	s := w.open(w.URL, testOptions(t))
	if err := s.Feed().Prepare(pgtest.Soon(t)); err == nil || !strings.Contains(err.Error(), "headcount migrate up") {
		t.Errorf("the first watch: %v", err)
	}
	w.Await(`to_regclass('headcount_feed') IS NULL`)
	var said string
	if err := MigrateUpReporting(pgtest.Soon(t), w.URL, func(line string) { said += line }); err != nil || !strings.Contains(said, "warning: a publication has headcount_change_days") {
		t.Errorf("migrate up: %v, and %q", err, said)
	}
	w.Watch(s, "s")
}

func TestTheFeedsFunctionsAreGrantedToTheNodes(t *testing.T) {
	t.Parallel()
	w, role := newWatching(t, 1), pgtest.UniqueName("copier_")
	mustMigrate(t, w.URL)
	if err := MigrateDown(pgtest.Soon(t), w.URL, migrate.Newest-migrate.Suppressions, true); err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, w.URL, strings.ReplaceAll(`CREATE ROLE copier LOGIN PASSWORD 'p'; GRANT ALL ON ALL TABLES IN SCHEMA public TO copier;
		ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC`, "copier", role))
	defer pgtest.Exec(t, w.URL, `ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO PUBLIC`)
	mustMigrate(t, w.URL)
	as := mustParseURL(t, w.URL)
	as.User = neturl.UserPassword(role, "p")
	s := w.open(as.String(), testOptions(t))
	w.lead(s, 0)
	w.Watch(s, "s")
	w.Keep(s)
	w.Write(put("ann", "s", copytest.Epoch+10))
	w.Drain()
	w.Pass(30)
	w.Expect(s, "", "ann entered", "ann left expired")
}

func TestPoliciesMayRestrictATriggerButNoErasure(t *testing.T) {
	t.Parallel()
	url, role := pgtest.NewDatabase(t), pgtest.UniqueName("copier_")
	mustMigrate(t, url)
	pgtest.Exec(t, url, strings.ReplaceAll(`
		CREATE TABLE audit (id text); ALTER TABLE audit ENABLE ROW LEVEL SECURITY; CREATE POLICY adding ON audit FOR INSERT WITH CHECK (true);
		CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (NEW.id); RETURN NEW; END';
		CREATE TRIGGER audit AFTER INSERT ON users FOR EACH ROW EXECUTE FUNCTION audit();
		CREATE ROLE copier LOGIN PASSWORD 'p'; GRANT ALL ON ALL TABLES IN SCHEMA public TO copier`, "copier", role))
	as := mustParseURL(t, url)
	as.User = neturl.UserPassword(role, "p")
	s, outbox := mustOpen(t, as.String(), testOptions(t)), copytest.NewLog(1)
	lead(t, s, Stream{Incarnation: role}, outbox)
	outbox.Append(put("ann", "s", farOff))
	pgtest.Eventually(t, "the addition", outbox.IsDrained)

	var setting string
	err := s.db.Transact(t.Context(), database.ByIndex, func(tx pgx.Tx) error { return tx.QueryRow(t.Context(), `SHOW row_security`).Scan(&setting) })
	if setting != "off" {
		t.Errorf("reading fires no trigger, but has row_security %q: %v", setting, err)
	}

	t.Log("users becomes restricted after a flush has passed its guard")
	pgtest.Exec(t, url, `
		CREATE FUNCTION restrict_users() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
			AS 'BEGIN ALTER TABLE users ENABLE ROW LEVEL SECURITY; RETURN NEW; END';
		CREATE TRIGGER restricting AFTER UPDATE ON headcount_cursor FOR EACH ROW WHEN (OLD.index <> NEW.index) EXECUTE FUNCTION restrict_users()`)
	outbox.Append(erase("ann"))
	awaitFailure(t, s, "row-level security on users now applies")
	pgtest.Exec(t, url, `CREATE POLICY everything ON users USING (true)`)
	pgtest.Eventually(t, "the erasure", outbox.IsDrained)
	if left := usersTable(t, url); len(left) > 0 {
		t.Errorf("the table has %v", left)
	}
}

// A session that takes no new lock sees the version that another's migration has committed, but keeps its cache of names.
func TestAMigrationOfAnotherSessionIsNoDump(t *testing.T) {
	url := pgtest.NewDatabase(t)
	pgtest.Exec(t, url, `CREATE TABLE headcount_schema (version int PRIMARY KEY)`)
	session := pgtest.Connect(t, url)
	guard := func() error {
		_, err := session.Exec(t.Context(), `EXECUTE guard`)
		return err
	}
	statements := strings.Split(pglayout.Guard(nil), ";")
	if _, err := session.Exec(t.Context(), `BEGIN; SELECT to_regclass('users'); PREPARE guard AS `+statements[len(statements)-1]); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(guard(), guard()); err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, url, `CREATE TABLE users (id text PRIMARY KEY); INSERT INTO headcount_schema VALUES (1)`)
	if err := guard(); err != nil {
		t.Error(err)
	}
}
