package pgsink

import (
	"fmt"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv"
)

// Of twelve thousand rows, all that expired longer ago than is kept are deleted, over
// several pages, and no other.
func TestRetentionDeletesWhatExpiredLongAgo(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	mustMigrate(t, url)
	execute(t, url, `
		INSERT INTO users (id, segment, expired_segment)
		SELECT 'u' || i % 4000, 's' || i / 4000, now() + (i % 7 - 5) * interval '1 day' - interval '1 hour'
		FROM generate_series(1, 12000) i`)
	const kept = `SELECT count(*) FROM users WHERE expired_segment >= now() - interval '2 days'`
	const old = `SELECT count(*) FROM users WHERE expired_segment < now() - interval '2 days'`
	want := query[int64](t, url, kept)
	gone := query[int64](t, url, old)
	if want == 0 || gone < 5000 {
		t.Fatalf("%d rows to keep and %d to delete: too few to tell", want, gone)
	}
	o := testOptions(t)
	o.Retention, o.RetentionPause = 48*time.Hour, time.Microsecond
	s := mustOpen(t, url, o)
	deleted, _, err := s.retainOnce(soon(t), o.RetentionPause)
	if err != nil || deleted != gone {
		t.Errorf("%d rows are deleted (%v), want %d", deleted, err, gone)
	}
	if left := query[int64](t, url, kept); left != want {
		t.Errorf("%d rows are left that are to be kept, want %d", left, want)
	}
	if left := query[int64](t, url, old); left != 0 {
		t.Errorf("%d rows are left that expired long ago", left)
	}
	if deleted, _, err := s.retainOnce(soon(t), o.RetentionPause); err != nil || deleted != 0 {
		t.Errorf("a second pass deletes %d: %v", deleted, err)
	}
}

func TestRetentionTakesSmallerPagesWhereDeletingIsSlow(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url := newDatabase(t)
	mustMigrate(t, url)
	execute(t, url, `
		INSERT INTO users (id, segment, expired_segment) SELECT i, 's', 'epoch' FROM generate_series(1, 300) i;
		CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.002); RETURN OLD; END $$;
		CREATE TRIGGER slow BEFORE DELETE ON users FOR EACH ROW EXECUTE FUNCTION slow()`)
	o := testOptions(t)
	o.Retention, o.StatementTimeout = time.Hour, 200*time.Millisecond
	s, ctx := mustOpen(t, url, o), soon(t)
	var deleted int64
	for {
		gone, _, err := s.retainOnce(ctx, time.Microsecond)
		if deleted += gone; err == nil || ctx.Err() != nil {
			break
		}
		t.Log(err) // it answered late, on a busy machine: asked again, as by retain
	}
	if deleted != 300 {
		t.Errorf("%d rows are deleted, want 300", deleted)
	}
}

// A row that another table needs stays, and keeps no other.
func TestRetentionLeavesWhatIsRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, checked := range []string{"NOT DEFERRABLE", "DEFERRABLE INITIALLY DEFERRED"}[:testenv.Rounds[uint64](t, 2, 1)] {
		t.Run(checked, func(t *testing.T) {
			url := newDatabase(t)
			mustMigrate(t, url)
			execute(t, url, `
				INSERT INTO users (id, segment, expired_segment)
				SELECT i, 's', CASE WHEN i % 100 = 50 THEN now() + interval '1 day' ELSE 'epoch' END FROM generate_series(1, 12000) i;
				CREATE TABLE letters (id text COLLATE "C", segment text COLLATE "C", FOREIGN KEY (id, segment) REFERENCES users `+checked+`);
				INSERT INTO letters VALUES ('1', 's'), ('123', 's'), ('124', 's'), ('99', 's')`)
			o := testOptions(t)
			o.Retention = time.Hour
			deleted, kept, err := mustOpen(t, url, o).retainOnce(soon(t), time.Microsecond)
			if err != nil || deleted != 12_000-120-4 || kept.rows != 4 || kept.said == "" {
				t.Errorf("%d rows are deleted, want %d; %d stay (%s), want 4: %v", deleted, 12_000-120-4, kept.rows, kept.said, err)
			}
			if left := query[string](t, url, `SELECT string_agg(id, ' ' ORDER BY id) FROM users WHERE expired_segment < now()`); left != "1 123 124 99" {
				t.Errorf("left: %s", left)
			}
		})
	}
}

// Retention runs on the leader of one shard, beside its flushes, and never takes what is
// renewed.
func TestRetentionBesideFlushes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url := newDatabase(t)
	o := testOptions(t)
	o.Retention, o.RetentionPause, o.RetentionEvery = time.Second, time.Microsecond, time.Microsecond
	s := mustOpen(t, url, o)
	outbox, model := newLog(1), memberships{}
	stop := lead(t, s, Stream{"2f6c", 0}, outbox)
	ahead := time.Now().Add(time.Hour).Unix()
	for i := range 3_000 {
		user := fmt.Sprintf("u%d", i%100)
		rows := []fsm.Record{put(user, "s", 1_000+int64(i))} // expired for decades
		if i >= 2_900 {
			rows = []fsm.Record{put(user, "s", ahead)}
		}
		model.apply(rows)
		outbox.append(rows...)
	}
	eventually(t, "the outbox drained", outbox.isDrained)
	stop()
	requireEqual(t, usersTable(t, url), model)

	other, late := mustOpen(t, url, o), newLog(2)
	stop = lead(t, other, Stream{"2f6c", 1}, late)
	late.append(put("old", "s", 1))
	eventually(t, "the outbox drained", late.isDrained)
	stop()
	if n := query[int64](t, url, `SELECT count(*) FROM users WHERE id = 'old'`); n != 1 {
		t.Error("the leader of another shard deletes too")
	}
}

// Rows become permanent before and after the table is converted, as new ones and by renewal.
func TestPermanentRowsAreListedAndRetained(t *testing.T) {
	t.Parallel()
	url, now := releasedDatabase(t, 19, ""), time.Now().Unix()
	execute(t, url, plainPuts.upsert, []string{"before", "renewed"}, []string{"s0", "s0"}, []int64{fsm.Never, now})
	mustMigrate(t, url)
	execute(t, url, expiresByPuts.upsert, []string{"before", "renewed", "new"}, []string{"s0", "s0", "s0"}, []int64{now, fsm.Never, fsm.Never})
	o := testOptions(t)
	o.Retention = time.Hour
	if _, _, err := mustOpen(t, url, o).retainOnce(soon(t), time.Microsecond); err != nil {
		t.Fatal(err)
	}
	const permanent = `SELECT count(*) FROM users WHERE expired_segment = '9999-12-31 23:59:59+00' AND expires_by = expired_segment AND `
	if n := query[int](t, url, permanent+layoutOf(t, url).Unexpired("now()")); n != 3 {
		t.Errorf("%d permanent rows, want 3", n)
	}
}
