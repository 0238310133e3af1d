package pgsink

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/resync"
	"headcount/pgsink/internal/migrate"
)

const inUTF8 = "&client_encoding=UTF8"

// newDatabaseIn returns the URL of a database with an encoding and the tables.
func newDatabaseIn(t *testing.T, encoding string) string {
	t.Helper()
	name := pgtest.UniqueName("test_")
	pgtest.Exec(t, pgtest.ServerURL(), `CREATE DATABASE `+name+` TEMPLATE template0 ENCODING `+encoding)
	mustMigrate(t, pgtest.DatabaseURL(t, name))
	return pgtest.DatabaseURL(t, name)
}

// putAsBefore stores a row as earlier releases did: in UTF-8, whatever the connection's encoding is.
func putAsBefore(t *testing.T, url, id, segment string, expiry int64) {
	t.Helper()
	pgtest.Exec(t, url, `INSERT INTO users (id, segment, expired_segment) VALUES ($1, $2, to_timestamp($3))`, id, segment, expiry)
}

func TestNamesInTheWrongEncodingStopTheCopyUntilTheyAreRepaired(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	alterDatabase(t, url, `client_encoding = WIN1252`)
	putAsBefore(t, url, "José", "München", 5)
	putAsBefore(t, url, "Zoë", "s", 1)
	putAsBefore(t, url, "ann", "Köln", 1)
	putAsBefore(t, url+inUTF8, "José", "München", 3)
	putAsBefore(t, url+inUTF8, "Иван", "Köln", 1)

	s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
	lead(t, s, testStream, outbox)
	outbox.Append(erase("Zoë"), put("ann", "Köln", 2))
	pgtest.Eventually(t, "the failure names the encoding", func() bool { return strings.Contains(s.Failure(testStream.Shard), "WIN1252") })
	if _, err := s.Database().Count(pgtest.Soon(t), resync.Mark{}, func() {}); !errors.Is(err, migrate.ErrWrongEncoding) {
		t.Errorf("a resync: %v", err)
	}

	manual, err := os.ReadFile("../docs/UPGRADING.md")
	if err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, url, string(regexp.MustCompile("CREATE FUNCTION pg_temp.repaired[^`]*").Find(manual)))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url+inUTF8), memberships{{"José", "München"}: 5, {"ann", "Köln"}: 2, {"Иван", "Köln"}: 1})
}

func TestWhichDatabasesHaveNamesInTheWrongEncoding(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for encoding, clients := range map[string]map[string]bool{
		"UTF8":      {"": false, "SQL_ASCII": false, "LATIN1": true},
		"LATIN1":    {"": true, "SQL_ASCII": true, "UTF8": false},
		"SQL_ASCII": {"": false, "LATIN1": false},
	} {
		url := newDatabaseIn(t, encoding)
		for client, want := range clients {
			url := strings.TrimSuffix(url+"&client_encoding="+client, "&client_encoding=")
			pgtest.Exec(t, url, `DELETE FROM users`)
			putAsBefore(t, url, "José", "s", 1)
			if wrong := pgtest.Query[bool](t, url+inUTF8, `SELECT id <> $1 FROM users`, "José"); wrong != want {
				t.Fatalf("%q to %s: the name is wrong: %t", client, encoding, wrong)
			}
			if err := mustOpen(t, url, testOptions(t)).schema.Prepare(pgtest.Soon(t)); want && !errors.Is(err, migrate.ErrWrongEncoding) || !want && err != nil {
				t.Errorf("%q to %s: %v", client, encoding, err)
			}
		}
	}
}

// The second look shows that the first has not changed what a connection reports.
func TestTheWrongEncodingIsFoundThroughAPooler(t *testing.T) {
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	alterDatabase(t, url, `client_encoding = WIN1252`)
	putAsBefore(t, url, "ann", "Köln", 1)
	s := mustOpen(t, throughBouncer(t, url), testOptions(t))
	for range 2 {
		if err := s.schema.Prepare(pgtest.Soon(t)); !errors.Is(err, migrate.ErrWrongEncoding) {
			t.Error(err)
		}
	}
}

func TestANameIsStoredAsItIsOrQuarantined(t *testing.T) {
	t.Parallel()
	for encoding, want := range map[string]memberships{
		"LATIN1":    {{"José", "München"}: 1, {"bob", "Köln"}: 1},
		"SQL_ASCII": {{"José", "München"}: 1, {"bob", "Köln"}: 1, {"Иван", "s"}: 1, {"eve", "Київ"}: 1},
	} {
		url, outbox := newDatabaseIn(t, encoding), copytest.NewLog(1)
		stop := lead(t, mustOpen(t, url, testOptions(t)), testStream, outbox)
		outbox.Append(put("José", "München", 1), put("Иван", "s", 1), put("Пётр", "s", 1), put("ann", "Москва", 1), put("bob", "new", 1), put("eve", "newer", 1))
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
		outbox.Append(erase("Пётр"), empty("Москва"), replace("Köln", "new"), replace("Київ", "newer"))
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
		stop()
		copytest.RequireEqual(t, usersTable(t, url+inUTF8), want)
		if got := pgtest.Query[int](t, url, `SELECT count(*) FROM quarantine`); got != 4-len(want) {
			t.Errorf("%s: the quarantine has\n%s", encoding, quarantined(t, url))
		}
		if err := mustOpen(t, url, testOptions(t)).schema.Prepare(pgtest.Soon(t)); err != nil {
			t.Errorf("%s, after a restart: %v", encoding, err)
		}
	}
}
