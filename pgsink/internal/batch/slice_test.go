package batch

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/pg/feed"
)

// TestSlicesEqualTheirBatch, even if all early rows are written first. After each slice in order, the table is that
// of the log up to its index, but for later expiries of unexpired rows.
func TestSlicesEqualTheirBatch(t *testing.T) {
	testenv.Slow(t)
	const now = 30
	isRight := func(got, want int64) bool { return got == want || got > want && want > now }
	draw, overlapped := rand.New(rand.NewPCG(5, 6)), 0
	for range 1000 {
		l, users := copytest.NewLog(draw.Uint64()), 1+draw.IntN(400)
		l.EntriesMax = 1 + draw.IntN(12)
		model, at := copytest.Memberships{}, map[uint64]copytest.Memberships{}
		for range l.EntriesMax {
			rows := copytest.RandomRows(draw, 1+draw.IntN(20))
			for i := range rows {
				rows[i].ID = fmt.Append(nil, draw.IntN(users))
				if rows[i].Op == fsm.OpPut {
					rows[i].Expiry = 1 + draw.Int64N(100)
				}
			}
			model.Apply(rows)
			at[l.Append(rows...)] = maps.Clone(model)
		}
		b, err := Decode(l.Cut(0, 1000), feed.Watches{})
		if err != nil {
			t.Fatal(err)
		}
		all, inOrder, earlyFirst := b.Slices(4, now), copytest.Memberships{}, copytest.Memberships{}
		for _, s := range slices.Backward(all) {
			_, early := s.Effect.Partition(s.Late)
			early.asDatabase(earlyFirst)
		}
		for _, s := range all {
			late, _ := s.Effect.Partition(s.Late)
			late.asDatabase(earlyFirst)
			s.Effect.asDatabase(inOrder)
			if !maps.EqualFunc(inOrder, at[s.Index], isRight) {
				t.Fatalf("at %d: %v, want %v", s.Index, inOrder, at[s.Index])
			}
		}
		copytest.RequireEqual(t, earlyFirst, model)
		if len(all) > 4 {
			t.Fatalf("%d slices for %d users", len(all), users)
		}
		if len(all) > 1 {
			overlapped++
		}
	}
	if overlapped < 500 {
		t.Errorf("only %d batches were cut", overlapped)
	}
}

func batchOf(t *testing.T, entries ...[]fsm.Record) Batch {
	t.Helper()
	l := copytest.NewLog(1)
	l.EntriesMax = len(entries)
	for _, records := range entries {
		l.Append(records...)
	}
	b, err := Decode(l.Cut(0, 1000), feed.Watches{})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestWhatRecursIsWrittenOnceAndEarly(t *testing.T) {
	const now = 10
	list := copytest.Listing
	for name, c := range map[string]struct {
		entries [][]fsm.Record
		want    []int // rows by slice
	}{
		"users":               {[][]fsm.Record{list("a", 1, 4, 11), list("b", 1, 4, 11)}, []int{4, 4}},
		"memberships":         {[][]fsm.Record{list("s", 1, 4, 11), list("s", 1, 8, 12), list("s", 1, 8, 13)}, []int{4, 4}},
		"expired memberships": {[][]fsm.Record{list("s", 1, 4, now), list("s", 1, 4, 11)}, []int{4}},
	} {
		var got []int
		late := 0
		for _, s := range batchOf(t, c.entries...).Slices(4, now) {
			got = append(got, s.Effect.Len())
			late += len(s.Late)
		}
		if !slices.Equal(got, c.want) || late > 0 {
			t.Errorf("%s: the slices have %v rows, of which %d are late; want %v", name, got, late, c.want)
		}
	}
}

func TestOnlyADraftThatOutlastsItsBatchFillsIt(t *testing.T) {
	puts := copytest.Listing(copytest.Draft, 1, 4, 1)
	emptied := batchOf(t, puts, []fsm.Record{copytest.Empty(copytest.Draft)}).Expand(Segments{copytest.Draft: {}}, copytest.NewLog(1).Owns, 100)
	if !batchOf(t, puts).FillsDraft() || len(emptied.Records) != 8 || emptied.FillsDraft() || (Batch{}).FillsDraft() {
		t.Errorf("wrong for puts alone, for no records, or for %+v", emptied)
	}
}

func TestADraftFillsABatchWhereverItsRecordsAre(t *testing.T) {
	drafted, others := copytest.Listing(copytest.Draft, 1, 4, 1), copytest.Listing("s", 1, 4, 1)
	if !batchOf(t, drafted, others, drafted).FillsDraft() {
		t.Error("other writes in the middle hide the draft")
	}
	if batchOf(t, others, others, drafted, others, others).FillsDraft() {
		t.Error("a few records in the middle are taken for the whole batch")
	}
}
