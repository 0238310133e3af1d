package pgsink

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"headcount/fsm"
	"headcount/internal/feed"
	"headcount/internal/testenv"
)

// asDatabase does to a table what the statements of a flush do.
func (f folded) asDatabase(table memberships) {
	for _, r := range f.inOrder() {
		for i, id := range r.ids {
			row := fsm.Record{Op: r.op, ID: []byte(id)}
			if r.op != fsm.OpErase {
				row.Segment = []byte(r.segments[i])
			}
			if r.op == fsm.OpPut {
				row.Expiry = r.expiries[i]
			}
			table.apply([]fsm.Record{row})
		}
	}
}

func mustFold(t testing.TB, b fsm.OutboxBatch) folded {
	t.Helper()
	decoded, err := decode(b, feed.Watches{})
	if err != nil {
		t.Fatal(err)
	}
	return fold(decoded.records)
}

func TestFoldedBatchEqualsItsRows(t *testing.T) {
	testenv.Slow(t)
	draw := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		one, other := memberships{}, memberships{}
		before := randomRows(draw, draw.IntN(40))
		one.apply(before)
		other.apply(before)

		rows := randomRows(draw, 1+draw.IntN(60))
		batch := outboxBatch(1, rows)
		original := bytes.Clone(batch.Records[0])
		f := mustFold(t, batch)
		one.apply(rows)
		f.asDatabase(other)
		requireEqual(t, other, one)
		if !bytes.Equal(batch.Records[0], original) {
			t.Fatal("fold changed its input: the outbox may still hold it")
		}
		requireKeysOnce(t, f)
	}
}

func requireKeysOnce(t *testing.T, f folded) {
	t.Helper()
	for _, r := range []rows{f.erases, f.deletes, f.puts} {
		keys := make([]membership, r.len())
		for i := range keys {
			keys[i].id = r.ids[i]
			if r.op != fsm.OpErase {
				keys[i].segment = r.segments[i]
			}
		}
		set := memberships{}
		for _, key := range keys {
			set[key] = 0
		}
		if !slices.Equal(keys, sortedKeys(set)) {
			t.Fatalf("op %d: keys not sorted, or not once each: %v", r.op, keys)
		}
	}
}

// IDs of which one begins another, or that differ in their ends only, sort like others.
func TestFoldSortsByWholeIDs(t *testing.T) {
	draw := rand.New(rand.NewPCG(3, 4))
	for range 300 {
		batch := make([]fsm.Record, 1+draw.IntN(40))
		for i := range batch {
			id := strings.Repeat("x", draw.IntN(3)) + strings.Repeat("\x00", draw.IntN(3)) + strings.Repeat("ab", draw.IntN(9))
			batch[i] = put(cmp.Or(id+strings.Repeat("\x00", draw.IntN(2)), "x"), "s", 1)
		}
		f := mustFold(t, outboxBatch(1, batch))
		requireKeysOnce(t, f)
	}
}

func BenchmarkFold(b *testing.B) {
	draw := rand.New(rand.NewPCG(5, 6))
	rows := make([]fsm.Record, 20_000)
	for i := range rows {
		rows[i] = put(fmt.Sprintf("user-%012d", draw.IntN(1e9)), fmt.Sprintf("segment-%03d", draw.IntN(300)), 1_700_000_000+int64(i))
	}
	batch := outboxBatch(1, rows)
	b.ReportAllocs()
	for b.Loop() {
		mustFold(b, batch)
	}
}

func TestFoldCases(t *testing.T) {
	for name, c := range map[string]struct {
		batch []fsm.Record
		want  folded
	}{
		"later expiry wins, whichever comes first": {
			batch: []fsm.Record{put("u", "s", 20), put("u", "s", 30), put("u", "s", 10)},
			want:  folded{puts: rows{ids: []string{"u"}, segments: []string{"s"}, expiries: []int64{30}}},
		},
		"delete drops the put before it": {
			batch: []fsm.Record{put("u", "s", 20), end("u", "s")},
			want:  folded{deletes: rows{ids: []string{"u"}, segments: []string{"s"}}},
		},
		"put after delete replaces": {
			batch: []fsm.Record{put("u", "s", 20), end("u", "s"), put("u", "s", 5)},
			want: folded{
				deletes: rows{ids: []string{"u"}, segments: []string{"s"}},
				puts:    rows{ids: []string{"u"}, segments: []string{"s"}, expiries: []int64{5}},
			},
		},
		"erase drops everything of its ID, and of no other": {
			batch: []fsm.Record{put("u", "s", 1), end("u", "r"), put("v", "s", 2), erase("u"), put("u", "q", 3)},
			want: folded{
				erases: rows{ids: []string{"u"}},
				puts:   rows{ids: []string{"u", "v"}, segments: []string{"q", "s"}, expiries: []int64{3, 2}},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := mustFold(t, outboxBatch(1, c.batch))
			for _, pair := range [][2]rows{{got.erases, c.want.erases}, {got.deletes, c.want.deletes}, {got.puts, c.want.puts}} {
				if !slices.Equal(pair[0].ids, pair[1].ids) || !slices.Equal(pair[0].segments, pair[1].segments) || !slices.Equal(pair[0].expiries, pair[1].expiries) {
					t.Errorf("op %d: got %+v, want %+v", pair[0].op, pair[0], pair[1])
				}
			}
		})
	}
}

func TestUnknownOpIsNotSkipped(t *testing.T) {
	if _, err := decode(outboxBatch(1, []fsm.Record{{Op: 9, ID: []byte("u"), Segment: []byte("s")}}), feed.Watches{}); !errors.Is(err, errOutbox) {
		t.Fatalf("a row with an unknown op: %v", err)
	}
}
