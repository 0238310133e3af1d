package fsm

import (
	"maps"
	"testing"

	"github.com/hashicorp/raft"
)

// The test holds the lock as Apply does, so a read that takes it never returns.
func TestCountsShowTheLastWholeEntryWhileTheNextIsApplied(t *testing.T) {
	const now, later = 6000, 9000
	put := func(id, segment string) Record {
		return Record{Op: OpPut, ID: []byte(id), Segment: []byte(segment), Expiry: later}
	}
	entry := func(sequence uint64, records ...Record) []byte {
		b := Batch{Origin: "n1/0", Epoch: 1, Sequence: sequence, Count: len(records)}
		for _, r := range records {
			b.Records = AppendRecord(b.Records, r)
		}
		return AppendBatch(AppendBatchHeader(nil, now), b)
	}
	m := New(Config{BucketSeconds: 60, BlockBytes: 1 << 10, Born: now})
	want := func(index uint64, shape Shape, counts map[string]int64) {
		t.Helper()
		got := map[string]int64{}
		if at := m.Counts(now, func(title string, count int64) { got[title] = count }); at != index || !maps.Equal(got, counts) {
			t.Errorf("counts %v at index %d, want %v at %d", got, at, counts, index)
		}
		for _, title := range []string{"", "list", "draft", "gone", "new", "sports"} {
			if count, at := m.Count(now, []byte(title)); count != counts[title] || at != index {
				t.Errorf("%q has %d at index %d, want %d at %d", title, count, at, counts[title], index)
			}
		}
		if m.Index() != index || m.Shape() != shape || m.OutboxIsFull() {
			t.Errorf("index %d and %+v, want %d and %+v; outbox full: %v", m.Index(), m.Shape(), index, shape, m.OutboxIsFull())
		}
	}
	m.Apply(&raft.Log{Index: 1, Data: AppendSettings(nil, Settings{Revision: 1, SegmentsMax: 10})})
	m.Apply(&raft.Log{Index: 2, Data: entry(1, put("ann", "list"), put("ann", "draft"), put("bob", "draft"), put("eve", "gone"), put("ann", "sports"))})

	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.mu.state.apply(3, 0, entry(2,
		put("bob", "sports"),
		Record{Op: OpDelete, ID: []byte("eve"), Segment: []byte("gone")},
		put("eve", "new"), // under the number that has just become free
		Record{Op: OpSuppress, ID: []byte("mallory"), Expiry: later},
		Record{Op: OpReplace, Segment: []byte("list"), With: []byte("draft"), Number: 1},
	)); err != nil {
		t.Fatal(err)
	}
	want(2, Shape{}, map[string]int64{"list": 1, "draft": 2, "gone": 1, "sports": 1})
	m.publish()
	want(3, Shape{Replaced: 1}, map[string]int64{"list": 2, "new": 1, "sports": 2})
}
