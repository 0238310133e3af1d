package pgsink

import (
	neturl "net/url"
	"strings"
	"testing"

	"headcount/internal/feed"
)

func awaitFailure(t *testing.T, s *Sink, words string) {
	t.Helper()
	eventually(t, "a failure with "+words, func() bool { return strings.Contains(s.Failure(0), words) })
}

// The session goes on, and the cursor is where it was: only the flush itself can notice that the rows are yet to come.
func TestAnErasureWaitsForADumpToBeLoaded(t *testing.T) {
	w, s, _ := watchOne(t)
	w.write(put("ann", "s", farOff))
	after := w.expect(s, "", "ann entered")
	w.drain()
	execute(t, w.url, `CREATE TABLE dumped AS TABLE users; TRUNCATE users; ALTER TABLE users DROP CONSTRAINT users_pkey`)
	w.write(erase("ann"))
	awaitFailure(t, s, "users or its primary key is missing")
	if page, err := s.Feed().Read(soon(t), feed.Query{After: after, Limit: 1}); err == nil {
		t.Errorf("the feed gives %+v", page)
	}
	execute(t, w.url, `INSERT INTO users TABLE dumped; ALTER TABLE users ADD PRIMARY KEY (id, segment)`)
	w.expect(s, after, "ann left removed", "ann erased")
	w.await(`NOT EXISTS (TABLE users)`)
}

func TestAnotherDatabaseIsLeftAloneUntilItIsAccepted(t *testing.T) {
	for name, replace := range map[string]string{
		"empty":             `DROP SCHEMA public CASCADE; CREATE SCHEMA public`,
		"another cluster's": `UPDATE headcount_cursor SET incarnation = 'theirs'; TRUNCATE users`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatching(t, 1)
			w.shards[0].window = 100
			s := w.open(w.url, testOptions(t))
			w.lead(s, 0)
			w.write(put("ann", "s", farOff))
			w.drain()
			w.change(func(f *feed.Facts) { f.Owners = []string{"it's $$ an ancestor", f.Incarnation} })
			w.write(put("bob", "s", farOff))
			w.drain()
			execute(t, w.url, replace)
			const size = `SELECT sum(pg_relation_size(oid))::text || count(*) FROM pg_class WHERE relname ~ '^(users|pg_am$)'`
			before := query[string](t, w.url, size)
			w.write(put("eve", "s", farOff))
			awaitFailure(t, s, "not the database")
			if after := query[string](t, w.url, size); after != before {
				t.Errorf("it was written: %s, was %s", after, before)
			}
			w.change(func(f *feed.Facts) { f.Owners = nil })
			w.drain()
			w.await(`count(*) = 3 FROM users`)
		})
	}
}

func TestNoContentOfTheWatchesCausesAPanic(t *testing.T) {
	w, s, _ := watchOne(t)
	execute(t, w.url, `ALTER TABLE headcount_watches DROP CONSTRAINT headcount_watches_pkey;
		INSERT INTO headcount_watches OVERRIDING SYSTEM VALUE SELECT number, 'twice', since, seeding FROM headcount_watches`)
	w.write(put("ann", "s", farOff))
	awaitFailure(t, s, "a number twice")
}

func TestOnlyAnOperatorAddsToAPublication(t *testing.T) {
	t.Parallel()
	w := newWatching(t, 1)
	mustMigrate(t, w.url)
	if err := MigrateDown(soon(t), w.url, newest(t)-versionSuppressions); err != nil {
		t.Fatal(err)
	}
	execute(t, w.url, `CREATE PUBLICATION everything FOR ALL TABLES`)
	defer execute(t, w.url, `DROP PUBLICATION everything`)
	s := w.open(w.url, testOptions(t))
	if err := s.Feed().Prepare(soon(t)); err == nil || !strings.Contains(err.Error(), "headcount migrate up") {
		t.Errorf("the first watch: %v", err)
	}
	w.await(`to_regclass('headcount_feed') IS NULL`)
	var said string
	if err := MigrateUpReporting(soon(t), w.url, func(line string) { said += line }); err != nil || !strings.Contains(said, "warning: a publication has headcount_change_days") {
		t.Errorf("migrate up: %v, and %q", err, said)
	}
	w.watch(s, "s")
}

func TestTheFeedsFunctionsAreGrantedToTheNodes(t *testing.T) {
	t.Parallel()
	w, role := newWatching(t, 1), uniqueName("copier_")
	mustMigrate(t, w.url)
	if err := MigrateDown(soon(t), w.url, newest(t)-versionSuppressions); err != nil {
		t.Fatal(err)
	}
	execute(t, w.url, strings.ReplaceAll(`CREATE ROLE copier LOGIN PASSWORD 'p'; GRANT ALL ON ALL TABLES IN SCHEMA public TO copier;
		ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC`, "copier", role))
	defer execute(t, w.url, `ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO PUBLIC`)
	mustMigrate(t, w.url)
	as := mustParseURL(t, w.url)
	as.User = neturl.UserPassword(role, "p")
	s := w.open(as.String(), testOptions(t))
	w.lead(s, 0)
	w.watch(s, "s")
	w.keep(s)
	w.write(put("ann", "s", feedEpoch+10))
	w.drain()
	w.pass(30)
	w.expect(s, "", "ann entered", "ann left expired")
}
