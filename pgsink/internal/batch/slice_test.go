package batch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/feed"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
)

// TestSlicesEqualTheirBatch, even if all early rows are written first. After each slice in order, the table is that
// of the log up to its index.
func TestSlicesEqualTheirBatch(t *testing.T) {
	testenv.Slow(t)
	draw, overlapped := rand.New(rand.NewPCG(5, 6)), 0
	for range 1000 {
		l, users := copytest.NewLog(draw.Uint64()), 1+draw.IntN(400)
		l.EntriesMax = 1 + draw.IntN(12)
		model, at := copytest.Memberships{}, map[uint64]string{}
		for range l.EntriesMax {
			rows := copytest.RandomRows(draw, 1+draw.IntN(20))
			for i := range rows {
				rows[i].ID = fmt.Append(nil, draw.IntN(users))
			}
			model.Apply(rows)
			at[l.Append(rows...)] = fmt.Sprint(model)
		}
		b, err := Decode(l.Cut(0, 1000), feed.Watches{})
		if err != nil {
			t.Fatal(err)
		}
		all, inOrder, earlyFirst := b.Slices(4), copytest.Memberships{}, copytest.Memberships{}
		for i := range all {
			all[len(all)-1-i].Early.asDatabase(earlyFirst)
		}
		all[0].Effect.asDatabase(earlyFirst)
		for _, s := range all {
			s.Late.asDatabase(earlyFirst)
			s.Effect.asDatabase(inOrder)
			if fmt.Sprint(inOrder) != at[s.Index] {
				t.Fatalf("at %d: %v, want %s", s.Index, inOrder, at[s.Index])
			}
		}
		copytest.RequireEqual(t, earlyFirst, model)
		if len(all) > 4 || users == 1 && len(all) > 1 && all[1].Early.Len() > 0 {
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

func TestRecurringUsersAreFoldedAndNotOverlapped(t *testing.T) {
	b := batchOf(t, slices.Repeat([][]fsm.Record{copytest.Listing("s", 1, 4, 1)}, 8)...)
	if all := b.Slices(4); len(all) != 1 || all[0].Effect.Len() != 4 {
		t.Errorf("%+v", all)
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
