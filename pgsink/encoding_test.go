package pgsink

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"headcount/internal/resync"
	"headcount/internal/testenv"
)

const inUTF8 = "&client_encoding=UTF8"

// newDatabaseIn returns the URL of a database with an encoding and the tables.
func newDatabaseIn(t *testing.T, encoding string) string {
	t.Helper()
	name := uniqueName("test_")
	execute(t, shared.URL(), `CREATE DATABASE `+name+` TEMPLATE template0 ENCODING `+encoding)
	mustMigrate(t, databaseURL(t, name))
	return databaseURL(t, name)
}

// putAsBefore stores a row as earlier releases did: in UTF-8, whatever the connection's encoding is.
func putAsBefore(t *testing.T, url, id, segment string, expiry int64) {
	t.Helper()
	execute(t, url, `INSERT INTO users (id, segment, expired_segment) VALUES ($1, $2, to_timestamp($3))`, id, segment, expiry)
}

func TestNamesInTheWrongEncodingStopTheCopyUntilTheyAreRepaired(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	mustMigrate(t, url)
	alterDatabase(t, url, `client_encoding = WIN1252`)
	putAsBefore(t, url, "José", "München", 5)
	putAsBefore(t, url, "Zoë", "s", 1)
	putAsBefore(t, url, "ann", "Köln", 1)
	putAsBefore(t, url+inUTF8, "José", "München", 3)
	putAsBefore(t, url+inUTF8, "Иван", "Köln", 1)

	s, outbox := mustOpen(t, url, testOptions(t)), newLog(1)
	lead(t, s, testStream, outbox)
	outbox.append(erase("Zoë"), put("ann", "Köln", 2))
	eventually(t, "the failure names the encoding", func() bool { return strings.Contains(s.Failure(testStream.Shard), "WIN1252") })
	if _, err := s.Database().Count(soon(t), resync.Mark{}, func() {}); !errors.Is(err, errWrongEncoding) {
		t.Errorf("a resync: %v", err)
	}

	manual, err := os.ReadFile("../docs/UPGRADING.md")
	if err != nil {
		t.Fatal(err)
	}
	execute(t, url, string(regexp.MustCompile("CREATE FUNCTION pg_temp.repaired[^`]*").Find(manual)))
	eventually(t, "the outbox drained", outbox.isDrained)
	requireEqual(t, usersTable(t, url+inUTF8), memberships{{"José", "München"}: 5, {"ann", "Köln"}: 2, {"Иван", "Köln"}: 1})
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
			execute(t, url, `DELETE FROM users`)
			putAsBefore(t, url, "José", "s", 1)
			if wrong := query[bool](t, url+inUTF8, `SELECT id <> $1 FROM users`, "José"); wrong != want {
				t.Fatalf("%q to %s: the name is wrong: %t", client, encoding, wrong)
			}
			if err := mustOpen(t, url, testOptions(t)).checkEncoding(soon(t)); want && !errors.Is(err, errWrongEncoding) || !want && err != nil {
				t.Errorf("%q to %s: %v", client, encoding, err)
			}
		}
	}
}

// The second look shows that the first has not changed what a connection reports.
func TestTheWrongEncodingIsFoundThroughAPooler(t *testing.T) {
	url := newDatabase(t)
	mustMigrate(t, url)
	alterDatabase(t, url, `client_encoding = WIN1252`)
	putAsBefore(t, url, "ann", "Köln", 1)
	s := mustOpen(t, throughBouncer(t, url), testOptions(t))
	for range 2 {
		if err := s.ensureSchema(soon(t)); !errors.Is(err, errWrongEncoding) {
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
		url, outbox := newDatabaseIn(t, encoding), newLog(1)
		stop := lead(t, mustOpen(t, url, testOptions(t)), testStream, outbox)
		outbox.append(put("José", "München", 1), put("Иван", "s", 1), put("Пётр", "s", 1), put("ann", "Москва", 1), put("bob", "new", 1), put("eve", "newer", 1))
		eventually(t, "the outbox drained", outbox.isDrained)
		outbox.append(erase("Пётр"), empty("Москва"), replace("Köln", "new"), replace("Київ", "newer"))
		eventually(t, "the outbox drained", outbox.isDrained)
		stop()
		requireEqual(t, usersTable(t, url+inUTF8), want)
		if got := query[int](t, url, `SELECT count(*) FROM quarantine`); got != 4-len(want) {
			t.Errorf("%s: the quarantine has\n%s", encoding, quarantined(t, url))
		}
		if err := mustOpen(t, url, testOptions(t)).checkEncoding(soon(t)); err != nil {
			t.Errorf("%s, after a restart: %v", encoding, err)
		}
	}
}
