package pgsink

import (
	"context"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/resync"
	"headcount/pgsink/internal/migrate"
)

type suppressions map[string]int64

// Apply is the model of the table headcount_suppressions.
func (s suppressions) Apply(rows []fsm.Record) {
	for _, r := range rows {
		switch r.Op {
		case fsm.OpSuppress:
			s[string(r.ID)] = max(s[string(r.ID)], r.Expiry)
		case fsm.OpUnsuppress:
			delete(s, string(r.ID))
		}
	}
}

// requireSuppressions reads them as a cluster does whose time has just begun.
func requireSuppressions(t *testing.T, s *Sink, want suppressions) {
	t.Helper()
	requireVisited(t, s.Database().Suppressions, want)
}

func requireVisited(t *testing.T, read func(context.Context, resync.Mark, func(fsm.UserHash, int64) error) error, want suppressions) {
	t.Helper()
	got, hashed := map[fsm.UserHash]int64{}, map[fsm.UserHash]int64{}
	for id, until := range want {
		hashed[fsm.HashUser(copytest.HashKey, []byte(id))] = until
	}
	err := read(pgtest.Soon(t), resync.Mark{HashKey: copytest.HashKey}, func(user fsm.UserHash, until int64) error {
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
	url, outbox := pgtest.NewDatabase(t), copytest.NewLog(1)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `INSERT INTO users VALUES ('ann', 's', now());
		CREATE TABLE orders (id text, segment text, FOREIGN KEY (id, segment) REFERENCES users); INSERT INTO orders VALUES ('ann', 's')`)
	s := mustOpen(t, url, testOptions(t))
	outbox.Append(suppress("ann", farOff), suppress("bob", 1<<62))
	lead(t, s, testStream, outbox)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	requireSuppressions(t, s, suppressions{"ann": farOff, "bob": fsm.Never})
	if flaws, err := s.Database().Flaws(pgtest.Soon(t), resync.Mark{}); err != nil || flaws != (resync.Flaws{Quarantined: 1, Foreign: 2}) {
		t.Errorf("a cluster with another key finds %+v, %v", flaws, err)
	}
}

func TestSchemaOfTheReleasesStaysUntilAUserIsSuppressed(t *testing.T) {
	t.Parallel()
	url, outbox := pgtest.NewDatabase(t), copytest.NewLog(1)
	mustMigrate(t, url)
	if err := MigrateDown(pgtest.Soon(t), url, migrate.Newest-migrate.Released, true); err != nil {
		t.Fatal(err)
	}
	s := mustOpen(t, url, testOptions(t))
	lead(t, s, testStream, outbox)
	write := func(version int, rows ...fsm.Record) {
		t.Helper()
		outbox.Append(rows...)
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
		requireVersion(t, url, version)
	}
	write(migrate.Released, put("ann", "s", farOff), put("bob", "s", farOff))
	write(migrate.Suppressions, suppress("bob", farOff))
	copytest.RequireEqual(t, usersTable(t, url), memberships{{"ann", "s"}: farOff})
	requireSuppressions(t, s, suppressions{"bob": farOff})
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
			admin, outbox, copier, analyst := pgtest.NewDatabase(t), copytest.NewLog(1), pgtest.UniqueName("copier_"), pgtest.UniqueName("analyst_")
			mustMigrate(t, admin)
			if err := MigrateDown(pgtest.Soon(t), admin, migrate.Newest-migrate.Released, true); err != nil {
				t.Fatal(err)
			}
			pgtest.Exec(t, admin, strings.NewReplacer("copier", copier, "analyst", analyst).Replace(`CREATE ROLE copier LOGIN PASSWORD 'secret';
				CREATE ROLE analyst; ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO analyst, PUBLIC;`+privileges))
			mustMigrate(t, admin)
			for role, privilege := range map[string]string{analyst: "SELECT", copier: "UPDATE, DELETE"} {
				if pgtest.Query[bool](t, admin, `SELECT has_table_privilege($1::name, 'headcount_hash_keys', $2)`, role, privilege) {
					t.Errorf("%s may %s the keys", role, privilege)
				}
			}
			nodes, err := url.Parse(admin)
			if err != nil {
				t.Fatal(err)
			}
			nodes.User = url.UserPassword(copier, "secret")
			s := mustOpen(t, nodes.String(), testOptions(t))
			outbox.Append(suppress("ann", farOff))
			lead(t, s, testStream, outbox)
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			requireSuppressions(t, s, suppressions{"ann": farOff})
			if got, err := ReadRemains(pgtest.Soon(t), nodes.String()); err != nil || got.HashKey != copytest.HashKey {
				t.Errorf("a restore finds %+v, %v", got, err)
			}
		})
	}
}

func TestALiftIsNotedForGood(t *testing.T) {
	t.Parallel()
	url, outbox, o := pgtest.NewDatabase(t), copytest.NewLog(1), testOptions(t)
	o.RetentionEvery = 5 * time.Millisecond
	s, lift := mustOpen(t, url, o), copytest.Unsuppress
	lead(t, s, Stream{"2f6c", upkeepShard}, outbox)
	outbox.Append(suppress("ann", fsm.Never), suppress("bob", fsm.Never), suppress("cid", fsm.Never))
	outbox.Drain(t)
	outbox.Append(lift("ann"), put("ann", "s", farOff), lift("bob"), suppress("bob", farOff), suppress("over", time.Now().Unix()-60))
	outbox.Drain(t)
	pgtest.Eventually(t, "the upkeep", func() bool { return pgtest.Query[int](t, url, `SELECT count(*) FROM headcount_suppressions`) <= 4 })
	requireSuppressions(t, s, suppressions{"bob": farOff, "cid": fsm.Never})
	requireVisited(t, s.Database().Lifted, suppressions{"ann": 0, "bob": farOff})
	copytest.RequireEqual(t, usersTable(t, url), memberships{{ID: "ann", Segment: "s"}: farOff})
	if got, err := ReadRemains(pgtest.Soon(t), url); got.Suppressions != 2 || err != nil {
		t.Errorf("the remains are %+v (%v)", got, err)
	}
}

func TestSuppressionsThatAreOverAreDeleted(t *testing.T) {
	t.Parallel()
	url, outbox, o := pgtest.NewDatabase(t), copytest.NewLog(1), testOptions(t)
	o.RetentionEvery = 5 * time.Millisecond
	s := mustOpen(t, url, o)
	outbox.Append(suppress("ann", farOff), suppress("bob", time.Now().Unix()-60))
	lead(t, s, Stream{"2f6c", upkeepShard}, outbox)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	pgtest.Eventually(t, "one is left", func() bool { return pgtest.Query[int](t, url, `SELECT count(*) FROM headcount_suppressions`) == 1 })
	requireSuppressions(t, s, suppressions{"ann": farOff})
	want := Remains{Incarnation: "2f6c", HashKey: copytest.HashKey, Suppressions: 1, IsLastKey: true}
	if got, err := ReadRemains(pgtest.Soon(t), url); got != want || err != nil {
		t.Errorf("the remains are %+v (%v), want %+v", got, err, want)
	}
}
