package pgsink

import (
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
	if flaws, err := s.Database().Flaws(soon(t), resync.Mark{}); err != nil || flaws != (resync.Flaws{Quarantined: 1, Foreign: 2}) {
		t.Errorf("a cluster with another key finds %+v, %v", flaws, err)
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
	write(versionSuppressions, suppress("bob", farOff))
	outbox.older.Store(true)
	write(versionSuppressions, suppress("cid", farOff))
	requireEqual(t, usersTable(t, url), memberships{})
	requireSuppressions(t, s, suppressions{"bob": farOff, "cid": farOff})
}

func TestNodesKeepSuppressionsAfterAnotherRoleHasMigrated(t *testing.T) {
	t.Parallel()
	for name, privileges := range map[string]string{
		"restricted": `GRANT SELECT, INSERT, UPDATE, DELETE ON users, headcount_cursor, quarantine TO copier;
			GRANT SELECT ON headcount_schema TO copier`,
		"owner": `ALTER TABLE users OWNER TO copier; ALTER TABLE headcount_cursor OWNER TO copier;
			ALTER TABLE quarantine OWNER TO copier; ALTER TABLE headcount_schema OWNER TO copier`,
	} {
		t.Run(name, func(t *testing.T) {
			admin, outbox, copier, analyst := newDatabase(t), newLog(1), uniqueName("copier_"), uniqueName("analyst_")
			mustMigrate(t, admin)
			if err := MigrateDown(soon(t), admin, newest(t)-versionReleased); err != nil {
				t.Fatal(err)
			}
			execute(t, admin, strings.NewReplacer("copier", copier, "analyst", analyst).Replace(`CREATE ROLE copier LOGIN PASSWORD 'secret';
				CREATE ROLE analyst; ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO analyst, PUBLIC;`+privileges))
			mustMigrate(t, admin)
			for role, privilege := range map[string]string{analyst: "SELECT", copier: "UPDATE, DELETE"} {
				if query[bool](t, admin, `SELECT has_table_privilege($1::name, 'headcount_hash_keys', $2)`, role, privilege) {
					t.Errorf("%s may %s the keys", role, privilege)
				}
			}
			nodes, err := url.Parse(admin)
			if err != nil {
				t.Fatal(err)
			}
			nodes.User = url.UserPassword(copier, "secret")
			s := mustOpen(t, nodes.String(), testOptions(t))
			outbox.append(suppress("ann", farOff))
			lead(t, s, testStream, outbox)
			eventually(t, "the outbox drained", outbox.isDrained)
			requireSuppressions(t, s, suppressions{"ann": farOff})
			if got, err := ReadRemains(soon(t), nodes.String()); err != nil || got.HashKey != testHashKey {
				t.Errorf("a restore finds %+v, %v", got, err)
			}
		})
	}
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
