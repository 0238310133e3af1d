package pgsink

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/pglocal"
	"headcount/pgsink/internal/migrate"
)

// The job fails at the row of one member, while other writes succeed.
func TestAJobThatKeepsFailingIsReportedAndOvertaken(t *testing.T) {
	testenv.Slow(t)
	n := newNight(t)
	n.write(copytest.Listing("list", 1, 9, farOff)...)
	n.settle()
	pgtest.Exec(t, n.URL, `
CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no room' USING ERRCODE = '53400'; END $$;
CREATE TRIGGER fail BEFORE DELETE ON users FOR EACH ROW WHEN (OLD.id = 'u1') EXECUTE FUNCTION fail()`)
	n.write(empty("list"))
	pgtest.Eventually(t, "the job has failed again", func() bool { return n.sink.Status().Errors >= 3 })
	for i := range 10 {
		n.write(put(fmt.Sprint("v", i), "other", farOff))
		n.hear(fmt.Sprint("v", i, " entered"))
		if failure := n.sink.Failure(0); !strings.Contains(failure, "no room") {
			t.Fatalf("the failure is %q", failure)
		}
	}
	pgtest.Exec(t, n.URL, `DROP TRIGGER fail ON users`)
	n.settle()
	pgtest.Eventually(t, "no failure", func() bool { return n.sink.Failure(0) == "" })
}

func TestAReplacementNeedsNoTemporaryFileInPostgreSQL(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url, outbox := pgtest.NewDatabase(t), copytest.NewLog(1)
	mustMigrate(t, url)
	// The IDs take more than work_mem together.
	pgtest.Exec(t, url, `INSERT INTO users SELECT lpad(i::text, 1000, 'u'), 'list', to_timestamp(4e9) FROM generate_series(1, 40000) AS i`)
	pgtest.Exec(t, url, `INSERT INTO headcount_drafts SELECT i / 100, $1, array_agg(lpad(i::text, 1000, 'u')), array_agg(4e9)
		FROM generate_series(11, 40010) AS i GROUP BY 1`, copytest.Draft)
	outbox.Append(replace("list", copytest.Draft))
	lead(t, mustOpen(t, url+"&temp_file_limit=0", testOptions(t)), testStream, outbox)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	const sql = `SELECT concat_ws(' ', count(*), min(n), max(n)) FROM (SELECT ltrim(right(id, 5), 'u')::integer AS n FROM users) AS numbers`
	if got := pgtest.Query[string](t, url, sql); got != "40000 11 40010" {
		t.Errorf("the count, the first and the last are %s", got)
	}
}

func TestRowsRefusedUnderATemporaryTitleAreTriedUnderTheFinalOne(t *testing.T) {
	testenv.Slow(t)
	n := newNight(t)
	pgtest.Exec(t, n.URL, `CREATE TABLE titles (title text PRIMARY KEY); INSERT INTO titles VALUES ('list');
		ALTER TABLE users ADD FOREIGN KEY (segment) REFERENCES titles`)
	n.write(append(copytest.Listing(copytest.Draft, 1, 3, farOff), put("u1", "list", farOff))...)
	n.hear("u1 entered")
	n.Await(`count(*) = 3 FROM quarantine`)
	n.write(erase("u2"))
	n.write(replace("list", copytest.Draft))
	n.hear("u3 entered")
	n.settle()
	requireQuarantine(t, n.URL, "")
}

func TestAnOlderDumpIsLoadedOverANewerSchema(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for version := migrate.Released; version < migrate.Newest; version++ {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			n, o := &night{watching: newWatching(t, 1), model: memberships{}}, testOptions(t)
			n.Shards[0].Window, o.FlushRowsMax, o.IdleCheck = 1000, 4, 100*time.Millisecond
			n.sink = n.open(n.URL, o)
			if err := n.sink.schema.Apply(pgtest.Soon(t), 0, version); err != nil {
				t.Fatal(err)
			}
			stop := n.lead(n.sink, 0)
			n.write(copytest.Listing("list", 1, 9, farOff)...)
			n.settle()
			stop()
			dump := filepath.Join(t.TempDir(), "dump")
			runClient(t, "pg_dump", "--format=custom", "--file", dump, n.URL)

			stop = n.lead(n.sink, 0)
			n.Watch(n.sink, "list")
			n.write(copytest.Listing(copytest.Draft, 3, 12, farOff)...)
			n.write(suppress("u4", farOff))
			n.settle()
			requireVersion(t, n.URL, migrate.Newest)
			stop()
			runClient(t, "pg_restore", "--clean", "--if-exists", "--dbname", n.URL, dump)
			requireVersion(t, n.URL, version)

			n.lead(n.sink, 0)
			n.write(replace("list", copytest.Draft))
			n.Drain()
			n.ExpectGone(n.sink, n.after, "restored")
			n.settle()
			requireSuppressions(t, n.sink, suppressions{"u4": farOff})
			n.write(end("u5", "list"))
			n.hear("u5 left removed")
		})
	}
}

func runClient(t *testing.T, program string, arguments ...string) {
	t.Helper()
	dir, _ := pglocal.Find() // the tests' server is there
	server, err := filepath.EvalSymlinks(filepath.Join(dir, "postgres"))
	if err != nil {
		t.Fatal(err)
	}
	if said, err := exec.CommandContext(pgtest.Soon(t), filepath.Join(filepath.Dir(server), program), arguments...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", program, err, said)
	}
}
