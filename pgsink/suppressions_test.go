package pgsink

import (
	"errors"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/resync"
)

var testHashKey = [16]byte{0: 0x5e, 15: 0xed}

func (l *log) HashKey() [16]byte { return testHashKey }

func (l *log) HasOlderNodes() bool { return l.older.Load() }

func suppress(id string, until int64) fsm.Record {
	return fsm.Record{Op: fsm.OpSuppress, ID: []byte(id), Expiry: until}
}

// apply is the model of the table headcount_suppressions.
func (s suppressions) apply(rows []fsm.Record) {
	for _, r := range rows {
		if r.Op == fsm.OpSuppress {
			s[string(r.ID)] = max(s[string(r.ID)], r.Expiry)
		}
	}
}

// requireSuppressions reads them as a cluster does whose time has just begun.
func requireSuppressions(t *testing.T, s *Sink, want suppressions) {
	t.Helper()
	got, hashed := map[fsm.UserHash]int64{}, map[fsm.UserHash]int64{}
	for id, until := range want {
		hashed[fsm.HashUser(testHashKey, []byte(id))] = until
	}
	err := s.Database().Suppressions(soon(t), resync.Mark{HashKey: testHashKey}, func(user fsm.UserHash, until int64) error {
		got[user] = until
		return nil
	})
	if err != nil || !maps.Equal(got, hashed) {
		t.Fatalf("PostgreSQL has the suppressions %x (%v), want %x", got, err, hashed)
	}
}

const farOff = 4_000_000_000

func TestSuppressionIsKeptWhenItsErasureIsRefused(t *testing.T) {
	t.Parallel()
	url, outbox := newDatabase(t), newLog(1)
	mustMigrate(t, url)
	execute(t, url, `INSERT INTO users VALUES ('ann', 's', now());
		CREATE TABLE orders (id text, segment text, FOREIGN KEY (id, segment) REFERENCES users); INSERT INTO orders VALUES ('ann', 's')`)
	s := mustOpen(t, url, testOptions(t))
	outbox.append(suppress("ann", farOff), suppress("bob", 1<<62))
	lead(t, s, testStream, outbox)
	eventually(t, "the outbox drained", outbox.isDrained)
	requireSuppressions(t, s, suppressions{"ann": farOff, "bob": untilMax})
	if survey, err := s.Database().Survey(soon(t), resync.Mark{}); err != nil || survey.Quarantined != 1 || survey.Foreign != 2 {
		t.Errorf("a cluster with another key finds %+v, %v", survey, err)
	}
}

func TestSchemaOfTheReleasesStaysUntilSuppressionsCanBeKept(t *testing.T) {
	t.Parallel()
	url, outbox := newDatabase(t), newLog(1)
	mustMigrate(t, url)
	if err := MigrateDown(soon(t), url, newest(t)-versionReleased); err != nil {
		t.Fatal(err)
	}
	s := mustOpen(t, url, testOptions(t))
	lead(t, s, testStream, outbox)
	write := func(version int, rows ...fsm.Record) {
		t.Helper()
		outbox.append(rows...)
		eventually(t, "the outbox drained", outbox.isDrained)
		requireVersion(t, url, version)
	}
	write(versionReleased, put("ann", "s", farOff), put("bob", "s", farOff))
	outbox.older.Store(true)
	write(versionReleased, suppress("ann", farOff))
	outbox.older.Store(false)
	write(newest(t), suppress("bob", farOff))
	outbox.older.Store(true)
	write(newest(t), suppress("cid", farOff))
	requireEqual(t, usersTable(t, url), memberships{})
	requireSuppressions(t, s, suppressions{"bob": farOff, "cid": farOff})
}

func TestRestrictedRoleKeepsSuppressionsAfterTheMigration(t *testing.T) {
	t.Parallel()
	owner, outbox, role := newDatabase(t), newLog(1), uniqueName("copier_")
	mustMigrate(t, owner)
	if err := MigrateDown(soon(t), owner, newest(t)-versionReleased); err != nil {
		t.Fatal(err)
	}
	execute(t, owner, strings.ReplaceAll(`CREATE ROLE copier LOGIN PASSWORD 'secret';
		GRANT SELECT, INSERT, UPDATE, DELETE ON users, headcount_cursor, quarantine TO copier;
		GRANT SELECT ON headcount_schema TO copier`, "copier", role))
	mustMigrate(t, owner)
	restricted, err := url.Parse(owner)
	if err != nil {
		t.Fatal(err)
	}
	restricted.User = url.UserPassword(role, "secret")
	s := mustOpen(t, restricted.String(), testOptions(t))
	outbox.append(suppress("ann", farOff))
	lead(t, s, testStream, outbox)
	eventually(t, "the outbox drained", outbox.isDrained)
	requireSuppressions(t, s, suppressions{"ann": farOff})
}

func TestSuppressionsThatAreOverAreDeleted(t *testing.T) {
	t.Parallel()
	url, outbox, o := newDatabase(t), newLog(1), testOptions(t)
	o.RetentionEvery = 5 * time.Millisecond
	s := mustOpen(t, url, o)
	outbox.append(suppress("ann", farOff), suppress("bob", time.Now().Unix()-60))
	lead(t, s, Stream{"2f6c", retentionShard}, outbox)
	eventually(t, "the outbox drained", outbox.isDrained)
	eventually(t, "one is left", func() bool { return query[int](t, url, `SELECT count(*) FROM headcount_suppressions`) == 1 })
	requireSuppressions(t, s, suppressions{"ann": farOff})
	want := Remains{Incarnation: "2f6c", HashKey: testHashKey, Suppressions: 1}
	if got, err := ReadRemains(soon(t), url); got != want || err != nil {
		t.Errorf("the remains are %+v (%v), want %+v", got, err, want)
	}
}

func TestDatabaseIsReadOnlyOnceItHasTheMark(t *testing.T) {
	t.Parallel()
	url, outbox := newDatabase(t), newLog(1)
	s := mustOpen(t, url, testOptions(t))
	last := outbox.append(put("ann", "s", 1001), put("bob", "s", 1000), put("bob", "t", 1000))
	lead(t, s, Stream{"2f6c", 0}, outbox)
	eventually(t, "the outbox drained", outbox.isDrained)
	for _, indexes := range [][]uint64{{last + 1}, {last, 1}} {
		if _, err := s.Database().Survey(soon(t), resync.Mark{Incarnation: "2f6c", Indexes: indexes}); !errors.Is(err, resync.ErrBehind) {
			t.Errorf("at %v: %v", indexes, err)
		}
	}
	survey, err := s.Database().Survey(soon(t), resync.Mark{Incarnation: "2f6c", Indexes: []uint64{last}, Now: 1000})
	if want := map[string]int64{"s": 1}; err != nil || !maps.Equal(survey.Segments, want) {
		t.Errorf("the segments are %v (%v), want %v", survey.Segments, err, want)
	}
}
