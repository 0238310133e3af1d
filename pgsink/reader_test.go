package pgsink

import (
	"errors"
	"maps"
	"testing"

	"headcount/internal/resync"
)

func TestDatabaseIsReadOnlyOnceItHasTheMark(t *testing.T) {
	t.Parallel()
	url, outbox := newDatabase(t), newLog(1)
	s := mustOpen(t, url, testOptions(t))
	last := outbox.append(put("ann", "s", 1001), put("bob", "s", 1000), put("bob", "t", 1000))
	lead(t, s, Stream{"2f6c", 0}, outbox)
	eventually(t, "the outbox drained", outbox.isDrained)
	for _, indexes := range [][]uint64{{last + 1}, {last, 1}} {
		_, err := s.Database().Count(soon(t), resync.Mark{Incarnation: "2f6c", Indexes: indexes}, func() {})
		if behind, ok := errors.AsType[*resync.Behind](err); !ok || behind.Cursors[0].Done != last {
			t.Errorf("at %v: %v", indexes, err)
		}
	}
	segments, err := s.Database().Count(soon(t), resync.Mark{Incarnation: "2f6c", Indexes: []uint64{last}, Now: 1000}, func() {})
	if want := map[string]int64{"s": 1}; err != nil || !maps.Equal(segments, want) {
		t.Errorf("the segments are %v (%v), want %v", segments, err, want)
	}
}

// The view has rows only for a statement without a time limit, which it holds up until there is a sign of life.
func TestLongCountGivesSignsOfLife(t *testing.T) {
	t.Parallel()
	url, o := newDatabase(t), testOptions(t)
	mustMigrate(t, url)
	execute(t, url, `INSERT INTO users VALUES ('ann', 's', 'infinity'); ALTER TABLE users RENAME TO rows;
		CREATE VIEW users AS SELECT * FROM rows WHERE current_setting('statement_timeout') = '0' AND pg_advisory_xact_lock_shared(1)::text = ''`)
	holder := connect(t, url)
	if _, err := holder.Exec(soon(t), `SELECT pg_advisory_lock(1)`); err != nil {
		t.Fatal(err)
	}
	o.LockTimeout = 2 * testMax
	ctx := soon(t)
	segments, err := mustOpen(t, url, o).Database().Count(ctx, resync.Mark{}, func() { _ = holder.Close(ctx) })
	if err != nil || segments["s"] != 1 {
		t.Errorf("the segments are %v (%v)", segments, err)
	}
}
