package fsm_test

import (
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/testenv"
)

func TestTheBoundOfAnIndexFollowsTheShard(t *testing.T) {
	testenv.Sequential(t)
	fsm.IndexMore(t)
	s := newShard(t)
	s.propose(settings{Revision: 2, SegmentsMax: 2})
	add := func(title string, from, to int) {
		var records []fsm.Record
		for i := from; i < to; i++ {
			records = append(records, put(numbered("user", i), title, noon+day))
		}
		for some := range slices.Chunk(records, 1_000) {
			s.write(noon, some...)
		}
	}
	want := func(m *fsm.Machine, when string, quick bool, users int64) {
		t.Helper()
		m.Reclaim(t.Context())
		q := audience.Query{Expr: audience.OfSegment("first"), Now: noon}
		if got, err := m.Audience(t.Context(), q); err != nil || got.Users != users || m.IsQuickAudience(q.Expr) != quick {
			t.Errorf("%s: %d users, %v, by the index: %v", when, got.Users, err, m.IsQuickAudience(q.Expr))
		}
	}
	add("first", 0, 80_000)
	want(s.Machine, "alone", false, 80_000)
	add("second", 0, 200_000)
	want(s.Machine, "in a larger shard, without a tick", true, 80_000)
	add("first", 80_000, 90_000)
	want(s.Machine, "after it has grown", true, 90_000)
	want(s.restored(shardConfig.Shard).Machine, "after a restore", true, 90_000)
	add("first", 90_000, 220_000)
	want(s.Machine, "as the larger half", false, 220_000)
}
