package upkeep

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"headcount/internal/testenv"
	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/dbtest"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Run(m)) }

func newCleaner(t testing.TB, parameters string) (url string, cl *Cleaner, deleted *int64) {
	url, db, schema := dbtest.Migrated(t, parameters)
	deleted = new(int64)
	return url, &Cleaner{
		DB: db, Schema: schema, Now: time.Now().Unix, Logger: slog.New(slog.DiscardHandler),
		Retention: 48 * time.Hour, Every: time.Hour, Deleted: func(rows int) { *deleted += int64(rows) },
	}, deleted
}

// Of twelve thousand rows, all that expired longer ago than is kept are deleted, over
// several pages, and no other.
func TestRetentionDeletesWhatExpiredLongAgo(t *testing.T) {
	t.Parallel()
	url, cl, deleted := newCleaner(t, "")
	pgtest.Exec(t, url, `
		INSERT INTO users (id, segment, expired_segment)
		SELECT 'u' || i % 4000, 's' || i / 4000, now() + (i % 7 - 5) * interval '1 day' - interval '1 hour'
		FROM generate_series(1, 12000) i`)
	const kept = `SELECT count(*) FROM users WHERE expired_segment >= now() - interval '2 days'`
	const old = `SELECT count(*) FROM users WHERE expired_segment < now() - interval '2 days'`
	want := pgtest.Query[int64](t, url, kept)
	gone := pgtest.Query[int64](t, url, old)
	if want == 0 || gone < 5000 {
		t.Fatalf("%d rows to keep and %d to delete: too few to tell", want, gone)
	}
	if err := cl.retain(pgtest.Soon(t)); err != nil || *deleted != gone {
		t.Errorf("%d rows are deleted (%v), want %d", *deleted, err, gone)
	}
	if left := pgtest.Query[int64](t, url, kept); left != want {
		t.Errorf("%d rows are left that are to be kept, want %d", left, want)
	}
	if left := pgtest.Query[int64](t, url, old); left != 0 {
		t.Errorf("%d rows are left that expired long ago", left)
	}
	if err := cl.retain(pgtest.Soon(t)); err != nil || *deleted != gone {
		t.Errorf("a second pass deletes %d: %v", *deleted-gone, err)
	}
}

func TestRetentionTakesSmallerPagesWhereDeletingIsSlow(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url, cl, deleted := newCleaner(t, "&statement_timeout=200")
	pgtest.Exec(t, url, `
		INSERT INTO users (id, segment, expired_segment) SELECT i, 's', 'epoch' FROM generate_series(1, 300) i;
		CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.002); RETURN OLD; END $$;
		CREATE TRIGGER slow BEFORE DELETE ON users FOR EACH ROW EXECUTE FUNCTION slow()`)
	pgtest.Eventually(t, "a pass is complete", func() bool { return cl.retain(pgtest.Soon(t)) == nil }) // a busy machine answers late
	if left := pgtest.Query[int](t, url, `SELECT count(*) FROM users`); left != 0 || *deleted < 300 {
		t.Errorf("%d rows are deleted, and %d left", *deleted, left)
	}
}

// A row that another table needs stays, and keeps no other.
func TestRetentionLeavesWhatIsRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, checked := range []string{"NOT DEFERRABLE", "DEFERRABLE INITIALLY DEFERRED"}[:testenv.Rounds[uint64](t, 2, 1)] {
		t.Run(checked, func(t *testing.T) {
			url, cl, deleted := newCleaner(t, "")
			pgtest.Exec(t, url, `
				INSERT INTO users (id, segment, expired_segment)
				SELECT i, 's', CASE WHEN i % 100 = 50 THEN now() + interval '1 day' ELSE 'epoch' END FROM generate_series(1, 12000) i;
				CREATE TABLE letters (id text COLLATE "C", segment text COLLATE "C", FOREIGN KEY (id, segment) REFERENCES users `+checked+`);
				INSERT INTO letters VALUES ('1', 's'), ('123', 's'), ('124', 's'), ('99', 's')`)
			var logged strings.Builder
			cl.Logger = slog.New(slog.NewTextHandler(&logged, nil))
			err := cl.retain(pgtest.Soon(t))
			if err != nil || *deleted != 12_000-120-4 || !strings.Contains(logged.String(), "rows=4 sqlstate=23503") {
				t.Errorf("%d rows are deleted (%v), want %d and 4 that stay: %s", *deleted, err, 12_000-120-4, &logged)
			}
			if left := pgtest.Query[string](t, url, `SELECT string_agg(id, ' ' ORDER BY id) FROM users WHERE expired_segment < now()`); left != "1 123 124 99" {
				t.Errorf("left: %s", left)
			}
		})
	}
}

func TestAChoreIsReportedForAsLongAsItFails(t *testing.T) {
	t.Parallel()
	url, cl, _ := newCleaner(t, "")
	c := chore{name: "cleaning", every: time.Hour, do: cl.expireSuppressions}
	pgtest.Exec(t, url, `ALTER TABLE headcount_suppressions RENAME until TO other`)
	pause := cl.attempt(pgtest.Soon(t), c)
	if got := fmt.Sprint(cl.Failures()); pause >= time.Hour || !strings.Contains(got, `cleaning fails: `) || !strings.Contains(got, "42703") {
		t.Errorf("%s, and a pause of %s", got, pause)
	}
	pgtest.Exec(t, url, `ALTER TABLE headcount_suppressions RENAME other TO until`)
	if pause := cl.attempt(pgtest.Soon(t), c); pause != time.Hour || cl.Failures() != nil {
		t.Errorf("%s, and a pause of %s", cl.Failures(), pause)
	}
}
