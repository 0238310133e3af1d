package fsm_test

import (
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv"
)

func TestEmptiedSegmentTakesNewMembersAtOnce(t *testing.T) {
	s := newShard(t)
	s.write(noon, put("ann", "sports", noon+day), put("bob", "sports", noon+day), put("ann", "RU", noon+day))
	s.wantStatuses(s.write(noon, empty("sports")), fsm.Emptied)
	s.wantCounts(noon, map[string]int64{"RU": 1})
	s.wantStatuses(s.write(noon, put("ann", "sports", noon+minute)), fsm.Created)
	s.wantCounts(noon, map[string]int64{"RU": 1, "sports": 1})

	// PostgreSQL may have expired rows of a segment that memory does not know.
	s.wantStatuses(s.write(noon, empty("news")), fsm.Absent)
	if got, want := s.news(s.index), []request{requestOf(empty("news"))}; !slices.Equal(got, want) {
		t.Errorf("PostgreSQL hears %v, want %v", got, want)
	}
}

func TestReplacementIsLikeRenamedFile(t *testing.T) {
	s := newShard(t)
	s.write(noon, put("ann", "sports", noon+day), put("bob", "sports-new", noon+day), put("cid", "sports-new", noon+day))
	s.wantStatuses(s.write(noon, replace("sports", "sports-new", 7)), fsm.Replaced)
	s.wantCounts(noon, map[string]int64{"sports": 2})
	s.wantUser(noon, "ann")

	// Repeated, it would find no sports-new any more, and must not empty the list.
	s.wantStatuses(s.write(noon, replace("sports", "sports-new", 7)), fsm.Replaced)
	s.wantCounts(noon, map[string]int64{"sports": 2})
	if got := s.news(s.index); got != nil {
		t.Errorf("PostgreSQL hears of a repeated replacement: %v", got)
	}

	// The next upload begins under the title whose memberships are now elsewhere.
	s.write(noon, put("bob", "sports-new", noon+day))
	s.wantCounts(noon, map[string]int64{"sports": 2, "sports-new": 1})
	s.wantStatuses(s.write(noon, replace("sports", "sports-new", 8)), fsm.Replaced)
	s.wantCounts(noon, map[string]int64{"sports": 1})
	s.wantStatuses(s.write(noon, replace("sports", "sports-new", 9)), fsm.Replaced)
	s.wantCounts(noon, map[string]int64{})
}

func TestSuppressedUserStaysAway(t *testing.T) {
	s := newShard(t)
	s.write(noon, put("ann", "sports", noon+day), put("bob", "sports", noon+day))
	s.wantStatuses(s.write(noon, suppress("ann", noon+10*minute)), fsm.Erased)
	late := []fsm.Record{put("ann", "sports", noon+day), put("ann", "news", noon-1), put("bob", "sports", noon+2*day)}
	s.wantStatuses(s.write(noon, late...), fsm.Suppressed, fsm.Suppressed, fsm.Renewed)
	if got, want := s.news(s.index), []request{requestOf(late[2])}; !slices.Equal(got, want) {
		t.Errorf("PostgreSQL hears %v, want %v", got, want)
	}
	s.wantCounts(noon, map[string]int64{"sports": 1})

	s.wantStatuses(s.write(noon, suppress("ann", noon+minute)), fsm.Erased) // which does not shorten it
	s.wantStatuses(s.write(noon+9*minute, put("ann", "sports", noon+day)), fsm.Suppressed)
	s.wantStatuses(s.write(noon+10*minute, put("ann", "sports", noon+day)), fsm.Created)
	if n := s.Stats().Suppressed; n != 1 {
		t.Errorf("%d users suppressed before the tick, want 1", n)
	}
	s.tick(noon+10*minute, noon+10*minute)
	if n := s.Stats().Suppressed; n != 0 {
		t.Errorf("%d users suppressed after the tick, want 0", n)
	}
}

func TestSuppressionsAreBounded(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	t.Parallel()
	const most = 1_000_000
	s := newShard(t)
	s.propose(settings{Revision: 2, SegmentsMax: 100})
	s.write(noon, put("ann", "sports", noon+day))
	records := make([]fsm.Record, 0, 10_000)
	for i := 0; i < most; i += len(records) {
		records = records[:0]
		for j := range cap(records) {
			records = append(records, suppress(numbered("user", i+j), noon+minute))
		}
		s.write(noon, records...)
	}
	s.wantStatuses(s.write(noon, suppress("ann", noon+minute), suppress("user-0", noon+day)), fsm.SuppressionsFull, fsm.Erased)
	s.wantCounts(noon, map[string]int64{"sports": 1})
	s.tick(noon+minute, noon+minute)
	s.wantStatuses(s.write(noon+minute, suppress("ann", noon+day)), fsm.Erased)
}

// Apply looks up several records of a batch before it applies the first.
func TestRecordOfWholeSegmentIsAloneInItsBatch(t *testing.T) {
	load := fsm.Record{Op: fsm.OpLoadSegment, Segment: []byte("sports"), With: []byte("sports-new"), Number: 1}
	if _, err := fsm.CheckBatch(batch{"node-1", 1, 1, []fsm.Record{load, load}}.encode()); err != nil {
		t.Errorf("loads among themselves: %v", err)
	}
	for _, r := range []fsm.Record{empty("sports"), replace("sports", "sports-new", 1), load} {
		alone := batch{"node-1", 1, 1, []fsm.Record{r}}
		if _, err := fsm.CheckBatch(alone.encode()); err != nil {
			t.Errorf("%v: %v", alone, err)
		}
		beside := batch{"node-1", 1, 1, []fsm.Record{put("ann", "sports-new", noon), r}}
		if _, err := fsm.CheckBatch(beside.encode()); err == nil {
			t.Errorf("%v is accepted", beside)
		}
	}
}
