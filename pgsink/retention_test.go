package pgsink

import (
	"fmt"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
)

// Retention runs on the leader of one shard, beside its flushes, and never takes what is
// renewed.
func TestRetentionBesideFlushes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url := pgtest.NewDatabase(t)
	o := testOptions(t)
	o.Retention, o.RetentionPause, o.RetentionEvery = time.Second, time.Microsecond, time.Microsecond
	s := mustOpen(t, url, o)
	outbox, model := copytest.NewLog(1), memberships{}
	stop := lead(t, s, Stream{"2f6c", 0}, outbox)
	ahead := time.Now().Add(time.Hour).Unix()
	for i := range 3_000 {
		user := fmt.Sprintf("u%d", i%100)
		rows := []fsm.Record{put(user, "s", 1_000+int64(i))} // expired for decades
		if i >= 2_900 {
			rows = []fsm.Record{put(user, "s", ahead)}
		}
		model.Apply(rows)
		outbox.Append(rows...)
	}
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	stop()
	copytest.RequireEqual(t, usersTable(t, url), model)

	other, late := mustOpen(t, url, o), copytest.NewLog(2)
	stop = lead(t, other, Stream{"2f6c", 1}, late)
	late.Append(put("old", "s", 1))
	pgtest.Eventually(t, "the outbox drained", late.IsDrained)
	stop()
	if n := pgtest.Query[int64](t, url, `SELECT count(*) FROM users WHERE id = 'old'`); n != 1 {
		t.Error("the leader of another shard deletes too")
	}
}

// Rows become permanent before and after the table is converted, as new ones and by renewal.
func TestPermanentRowsAreListedAndRetained(t *testing.T) {
	t.Parallel()
	url, now := releasedDatabase(t, 19, ""), time.Now().Unix()
	pgtest.Exec(t, url, sqlReleasedUpsert, []string{"before", "renewed"}, []string{"s0", "s0"}, []int64{fsm.Never, now})
	mustMigrate(t, url)
	o, outbox := testOptions(t), copytest.NewLog(1)
	o.Retention = time.Hour
	outbox.Append(put("before", "s0", now), put("renewed", "s0", fsm.Never), put("new", "s0", fsm.Never))
	lead(t, mustOpen(t, url, o), Stream{"2f6c", upkeepShard}, outbox)
	pgtest.Eventually(t, "the outbox drained, and old rows deleted", func() bool {
		return outbox.IsDrained() && pgtest.Query[bool](t, url, `SELECT min(expired_segment) > now() - interval '1 day' FROM users`)
	})
	const permanent = `SELECT count(*) FROM users WHERE expired_segment = '9999-12-31 23:59:59+00' AND expires_by = expired_segment AND `
	if n := pgtest.Query[int](t, url, permanent+layoutOf(t, url).Unexpired("now()")); n != 3 {
		t.Errorf("%d permanent rows, want 3", n)
	}
}
