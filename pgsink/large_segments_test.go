package pgsink

import (
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
)

// TestShardsChangeTheirOwnUsersOnly: each shard empties and replaces segments at a time of its own,
// while the others' users are in them.
func TestShardsChangeTheirOwnUsersOnly(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const shards = 3
	url := pgtest.NewDatabase(t)
	o := testOptions(t)
	o.Shards, o.FlushRowsMax = shards, 20
	s, all := mustOpen(t, url, o), memberships{}
	shardOf := func(id []byte) uint32 {
		h := fnv.New32a()
		_, _ = h.Write(id)
		return h.Sum32() % shards
	}
	for shard := range uint32(shards) {
		outbox, model := copytest.NewLog(uint64(shard)), memberships{}
		outbox.OwnsUser = func(id []byte) bool { return shardOf(id) == shard }
		write := func(rows ...fsm.Record) {
			model.Apply(rows)
			outbox.Append(rows...)
		}
		lead(t, s, Stream{"2f6c", shard}, outbox)
		for round := range 3 {
			for i := range 200 {
				if id := fmt.Sprint("user-", i); outbox.Owns(0, []byte(id)) {
					write(put(id, "a", int64(round+1)), put(id, "b", int64(round+10)))
				}
			}
			write([]fsm.Record{empty("a"), replace("b", "a"), replace("b", "c")}[(round+int(shard))%3])
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
		}
		maps.Copy(all, model)
		copytest.RequireEqual(t, usersTable(t, url), all)
	}
	if len(all) == 0 {
		t.Fatal("nothing is left to compare")
	}
}

// TestQuarantineFollowsItsSegment: what was refused of an emptied segment is not there to be put back,
// and what was refused of one that takes another's place is tried under that title.
func TestQuarantineFollowsItsSegment(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, hostile)
	s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
	lead(t, s, testStream, outbox)
	write := func(rows ...fsm.Record) {
		t.Helper()
		outbox.Append(rows...)
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	}
	write(put("raise-1", "old", 1), put("raise-1", "new", 2), put("raise-2", "other", 3), put("sticky-1", "old", 4), put("sticky-2", "new", 5),
		put("good", "old", 6), put("good", "new", 3), put("changed", "old", 9), put("nul\x00", "new", 7))
	pgtest.Exec(t, url, `ALTER TABLE users ADD CHECK (id <> 'changed' OR segment <> 'new')`)
	write(put("changed", "new", 8))

	write(put("raise-3", "old", 1), replace("old", "new"), put("raise-4", "old", 2))
	requireQuarantine(t, url, `delete sticky-1 old - P0001
delete sticky-2 new - P0001
put nul\000 old 7 22021
put raise-1 old 2 P0001
put raise-2 other 3 P0001
put raise-4 old 2 P0001`)
	copytest.RequireEqual(t, usersTable(t, url), memberships{
		{"sticky-1", "old"}: 4, {"sticky-2", "new"}: 5, {"sticky-2", "old"}: 5, {"good", "old"}: 3, {"changed", "old"}: 8,
	})

	write(empty("old"))
	requireQuarantine(t, url, `delete sticky-1 old - P0001
delete sticky-2 new - P0001
delete sticky-2 old - P0001
put raise-2 other 3 P0001`)
	copytest.RequireEqual(t, usersTable(t, url), memberships{
		{"sticky-1", "old"}: 4, {"sticky-2", "new"}: 5, {"sticky-2", "old"}: 5,
	})
}

// TestExpiriesBySomebodyElse are replaced with the rest: those with a fraction, and infinite ones.
func TestExpiriesBySomebodyElse(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `INSERT INTO users (id, segment, expired_segment)
		VALUES ('never', 'new', 'infinity'), ('always', 'new', '-infinity'), ('half', 'new', to_timestamp(7.5)), (repeat('long', 300), 'new', 'epoch')`)
	s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
	lead(t, s, testStream, outbox)
	outbox.Append(replace("old", "new"))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	if got := pgtest.Query[string](t, url, `SELECT string_agg(left(id, 6) || ' ' || segment || ' ' || extract(year FROM expired_segment), ', ' ORDER BY id) FROM users`); got !=
		"always old 1970, half old 1970, longlo old 1970, never old 294276" {
		t.Error(got)
	}
}

// TestSegmentsChangeOnceThroughFailures: a third of all transactions fails, and what is done of an entry is not done again.
// Between two failures, 0 to 4 transactions succeed, in turn, so a step may need at most 4 in a row. Failures at random could
// hold a step up for minutes, because a job backs off further with each.
func TestSegmentsChangeOnceThroughFailures(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `
CREATE SEQUENCE transactions;
CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('test.counted', true) = 'yes' THEN
        RETURN NEW;
    END IF;
    PERFORM set_config('test.counted', 'yes', true);
    IF nextval('transactions') % 15 IN (0, 1, 3, 6, 10) THEN
        RAISE EXCEPTION 'no space' USING ERRCODE = '53100';
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER fail BEFORE UPDATE ON headcount_cursor FOR EACH ROW EXECUTE FUNCTION fail()`)
	o := testOptions(t)
	o.FlushRowsMax, o.BackoffMax = 3, 3*time.Millisecond
	s, outbox, model := mustOpen(t, url, o), copytest.NewLog(1), memberships{}
	lead(t, s, testStream, outbox)
	draw := rand.New(rand.NewPCG(1, 8))
	for range testenv.Rounds(t, 8, 3) {
		rows := append(copytest.RandomRows(draw, 12), replace(copytest.SegmentName(0), copytest.SegmentName(1)), put("afterwards", copytest.SegmentName(1), 1), empty(copytest.SegmentName(2)))
		model.Apply(rows)
		outbox.Append(rows...)
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
		copytest.RequireEqual(t, usersTable(t, url), model)
	}
	if s.Status().Errors < 10 {
		t.Errorf("only %d failures", s.Status().Errors)
	}
}

// TestCursorIsNegativeWhileASegmentIsIncomplete: a trigger notes what each transaction leaves for readers to see.
func TestCursorIsNegativeWhileASegmentIsIncomplete(t *testing.T) {
	t.Parallel()
	url, outbox, o := pgtest.NewDatabase(t), copytest.NewLog(1), testOptions(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `
INSERT INTO users SELECT 'u' || i, segment, now() FROM generate_series(1, 10) AS i, unnest('{old,new}'::text[]) AS segment;
CREATE TABLE seen (index bigint, members bigint);
CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO seen SELECT NEW.index, count(*) FROM users WHERE segment = 'old';
    RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER see AFTER UPDATE ON headcount_cursor INITIALLY DEFERRED FOR EACH ROW
    WHEN (NEW.updated_at > 'epoch') -- not the receipts
    EXECUTE FUNCTION see()`)
	o.FlushRowsMax = 3
	lead(t, mustOpen(t, url, o), testStream, outbox)
	outbox.Append(replace("old", "new"))
	outbox.Append(empty("old"))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	if !pgtest.Query[bool](t, url, `SELECT coalesce(bool_and(index < 0), false) FROM seen WHERE members NOT IN (0, 10)`) {
		t.Error(pgtest.Query[string](t, url, `SELECT string_agg(seen::text, ' ') FROM seen`))
	}
}
