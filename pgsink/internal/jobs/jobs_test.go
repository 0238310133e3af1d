package jobs

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"headcount/internal/testenv/copytest"
	"headcount/pg/feed"
	"headcount/pg/pglayout"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/writer"
)

func TestPiecesFitTheTimeThatOthersWait(t *testing.T) {
	for perRow, want := range map[time.Duration]int{
		0: 100_000, 20 * time.Microsecond: 25_000, 250 * time.Microsecond: 2000, 50 * time.Millisecond: 500,
	} {
		for _, size := range []int{pieceRowsMin, pieceRowsMax} {
			for range 8 {
				before := size
				if size = fitPiece(size, time.Duration(size)*perRow); size > 2*before {
					t.Errorf("a piece of %d rows follows one of %d", size, before)
				}
			}
			if size != want {
				t.Errorf("at %v a row, a piece has %d rows; want %d", perRow, size, want)
			}
		}
	}
}

func TestOthersWaitForOnePieceOfAJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, order := newTurns(new(writer.Writer), nil, true), ""
		write := func(who string) {
			_ = turns.take(func() error { // it returns this nil
				time.Sleep(time.Second)
				order += who
				return nil
			})
		}
		var working sync.WaitGroup
		working.Go(func() {
			for range 3 {
				write("s")
			}
		})
		synctest.Wait()
		write("o")
		working.Wait()
		if order != "soss" {
			t.Errorf("the turns were %s", order)
		}
	})
}

func TestAJobLeavesOutWhatAnErasureHasOvertaken(t *testing.T) {
	l, put := copytest.NewLog(1), copytest.Put
	l.EntriesMax = 3
	entry := l.Append(put("ann", "held", 1), put("ann", "free", 2), put("bob", "held", 3))
	l.Append(put("ann", "held", 4), copytest.Erase("ann"), put("ann", "held", 5))
	l.Append(put("ann", "held", 6))
	b, err := batch.Decode(l.Cut(0, 100), feed.Watches{})
	if err != nil {
		t.Fatal(err)
	}
	s := &scheduler{turns: newTurns(new(writer.Writer), nil, true)}
	s.turns.erased.Add(b)
	state := pglayout.Aside{Jobs: []pglayout.Job{{Entry: entry, Titles: []string{"held"}}}}
	for job, want := range map[uint64][]int64{entry: {3, 5, 6}, noJob: {2, 0}} {
		var got []int64
		for _, r := range s.recordsOf(job, b, state).Records {
			got = append(got, r.Expiry)
		}
		if !slices.Equal(got, want) {
			t.Errorf("job %d has the expiries %v, want %v", job, got, want)
		}
	}
}
