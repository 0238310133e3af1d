package pgsink

import (
	"errors"
	"maps"
	"testing"

	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/resync"
)

func TestDatabaseIsReadOnlyOnceItHasTheMark(t *testing.T) {
	t.Parallel()
	url, outbox := pgtest.NewDatabase(t), copytest.NewLog(1)
	s := mustOpen(t, url, testOptions(t))
	last := outbox.Append(put("ann", "s", 1001), put("bob", "s", 1000), put("bob", "t", 1000))
	lead(t, s, Stream{"2f6c", 0}, outbox)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	for _, indexes := range [][]uint64{{last + 1}, {last, 1}} {
		_, err := s.Database().Count(pgtest.Soon(t), resync.Mark{Incarnation: "2f6c", Indexes: indexes}, func() {})
		if behind, ok := errors.AsType[*resync.Behind](err); !ok || behind.Cursors[0].Done != last {
			t.Errorf("at %v: %v", indexes, err)
		}
	}
	segments, err := s.Database().Count(pgtest.Soon(t), resync.Mark{Incarnation: "2f6c", Indexes: []uint64{last}, Now: 1000}, func() {})
	if want := map[string]int64{"s": 1}; err != nil || !maps.Equal(segments, want) {
		t.Errorf("the segments are %v (%v), want %v", segments, err, want)
	}
}
