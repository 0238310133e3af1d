package fsm

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"headcount/internal/audience"
)

// One reader serves all cursors, also those of a database that was set back.
func TestBacklogsEqualAPlainList(t *testing.T) {
	random, m, o := rand.New(rand.NewPCG(1, 2)), new(Machine), &outbox{blockBytes: 64}
	m.mu.state = &state{outbox: o}
	title := func() []byte { return []byte(strconv.Itoa(random.IntN(8))) }
	log := map[uint64]Record{}
	var reader BacklogReader
	for index := uint64(30); index < 2000; index++ {
		if r := []Record{
			{},
			{Op: OpDelete, ID: title(), Segment: title()},
			{Op: OpEmpty, Segment: title()},
			{Op: OpReplace, Segment: title(), With: title(), Number: index},
			{Op: OpErase, ID: title()},
			{Op: OpSuppress, ID: title(), Expiry: 1},
		}[random.IntN(6)]; r.Op != 0 {
			log[index] = r
			o.append(outboxEntry{index: index, rows: 1, time: int64(index), records: AppendRecord(nil, r)})
		}
		o.acknowledge(index - 20)
		o.narrow(0, 0)

		cursor, asked := index-random.Uint64N(30), string(title())
		want := Backlog{Dropped: cursor < o.dropped}
		for i := index; i > cursor && !want.Dropped; i-- {
			if r, ok := log[i]; ok {
				want.First, want.Since = i, int64(i)
				want.Changes = want.Changes || r.Op != OpDelete && (string(r.Segment) == asked || string(r.With) == asked)
				if r.Segment == nil {
					want.Erasure = max(want.Erasure, i)
				}
			}
		}
		if got, err := reader.Read(t.Context(), m, cursor, audience.Segments(asked)); err != nil || got != want {
			t.Fatalf("from %d to %d: %+v, %v, want %+v", cursor, index, got, err, want)
		}
	}
}
