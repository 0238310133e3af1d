package batch

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/pg/feed"
)

var put, end, erase = copytest.Put, copytest.Delete, copytest.Erase

// asDatabase does to a table what the statements of a flush do.
func (f Effect) asDatabase(table copytest.Memberships) {
	for _, r := range f.InOrder() {
		for i, id := range r.IDs {
			row := fsm.Record{Op: r.Op, ID: []byte(id)}
			if r.Op != fsm.OpErase {
				row.Segment = []byte(r.Segments[i])
			}
			if r.Op == fsm.OpPut {
				row.Expiry = r.Expiries[i]
			}
			table.Apply([]fsm.Record{row})
		}
	}
}

func mustFold(t testing.TB, b fsm.OutboxBatch) Effect {
	t.Helper()
	decoded, err := Decode(b, feed.Watches{})
	if err != nil {
		t.Fatal(err)
	}
	return Fold(decoded.Records)
}

func TestFoldedBatchEqualsItsRows(t *testing.T) {
	testenv.Slow(t)
	draw := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		one, other := copytest.Memberships{}, copytest.Memberships{}
		before := copytest.RandomRows(draw, draw.IntN(40))
		one.Apply(before)
		other.Apply(before)

		rows := copytest.RandomRows(draw, 1+draw.IntN(60))
		batch := copytest.Batch(1, rows)
		original := bytes.Clone(batch.Records[0])
		f := mustFold(t, batch)
		one.Apply(rows)
		f.asDatabase(other)
		copytest.RequireEqual(t, other, one)
		if !bytes.Equal(batch.Records[0], original) {
			t.Fatal("fold changed its input: the outbox may still hold it")
		}
		requireKeysOnce(t, f)
	}
}

func requireKeysOnce(t *testing.T, f Effect) {
	t.Helper()
	for _, r := range []Rows{f.Erases, f.Deletes, f.Puts} {
		keys := make([]copytest.Membership, r.Len())
		for i := range keys {
			keys[i].ID = r.IDs[i]
			if r.Op != fsm.OpErase {
				keys[i].Segment = r.Segments[i]
			}
		}
		set := copytest.Memberships{}
		for _, key := range keys {
			set[key] = 0
		}
		if !slices.Equal(keys, sortedKeys(set)) {
			t.Fatalf("op %d: keys not sorted, or not once each: %v", r.Op, keys)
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
		f := mustFold(t, copytest.Batch(1, batch))
		requireKeysOnce(t, f)
	}
}

func BenchmarkFold(b *testing.B) {
	draw := rand.New(rand.NewPCG(5, 6))
	rows := make([]fsm.Record, 20_000)
	for i := range rows {
		rows[i] = put(fmt.Sprintf("user-%012d", draw.IntN(1e9)), fmt.Sprintf("segment-%03d", draw.IntN(300)), 1_700_000_000+int64(i))
	}
	batch := copytest.Batch(1, rows)
	b.ReportAllocs()
	for b.Loop() {
		mustFold(b, batch)
	}
}

func TestFoldCases(t *testing.T) {
	for name, c := range map[string]struct {
		batch []fsm.Record
		want  Effect
	}{
		"later expiry wins, whichever comes first": {
			batch: []fsm.Record{put("u", "s", 20), put("u", "s", 30), put("u", "s", 10)},
			want:  Effect{Puts: Rows{IDs: []string{"u"}, Segments: []string{"s"}, Expiries: []int64{30}}},
		},
		"delete drops the put before it": {
			batch: []fsm.Record{put("u", "s", 20), end("u", "s")},
			want:  Effect{Deletes: Rows{IDs: []string{"u"}, Segments: []string{"s"}}},
		},
		"put after delete replaces": {
			batch: []fsm.Record{put("u", "s", 20), end("u", "s"), put("u", "s", 5)},
			want: Effect{
				Deletes: Rows{IDs: []string{"u"}, Segments: []string{"s"}},
				Puts:    Rows{IDs: []string{"u"}, Segments: []string{"s"}, Expiries: []int64{5}},
			},
		},
		"erase drops everything of its ID, and of no other": {
			batch: []fsm.Record{put("u", "s", 1), end("u", "r"), put("v", "s", 2), erase("u"), put("u", "q", 3)},
			want: Effect{
				Erases: Rows{IDs: []string{"u"}},
				Puts:   Rows{IDs: []string{"u", "v"}, Segments: []string{"q", "s"}, Expiries: []int64{3, 2}},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := mustFold(t, copytest.Batch(1, c.batch))
			for _, pair := range [][2]Rows{{got.Erases, c.want.Erases}, {got.Deletes, c.want.Deletes}, {got.Puts, c.want.Puts}} {
				if !slices.Equal(pair[0].IDs, pair[1].IDs) || !slices.Equal(pair[0].Segments, pair[1].Segments) || !slices.Equal(pair[0].Expiries, pair[1].Expiries) {
					t.Errorf("op %d: got %+v, want %+v", pair[0].Op, pair[0], pair[1])
				}
			}
		})
	}
}

func TestUnknownOpIsNotSkipped(t *testing.T) {
	if _, err := Decode(copytest.Batch(1, []fsm.Record{{Op: 9, ID: []byte("u"), Segment: []byte("s")}}), feed.Watches{}); err == nil {
		t.Fatal("a row with an unknown op is decoded")
	}
}

func sortedKeys(m copytest.Memberships) []copytest.Membership {
	return slices.SortedFunc(maps.Keys(m), func(a, b copytest.Membership) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Segment, b.Segment))
	})
}
