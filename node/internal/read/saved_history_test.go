package read

import (
	"reflect"
	"testing"

	"headcount/fsm"
	"headcount/internal/saved"
)

func TestSavedHistoryHasGapsAndMarks(t *testing.T) {
	tick := func(at int64, created, defined uint64, users int64) fsm.HistoryPoint {
		c := saved.NewCatalog(defined, []saved.Definition{{Name: "a", Q: "x", Created: created, Defined: defined}})
		return fsm.HistoryPoint{At: at, Note: saved.Note(at+1, c.Counts([]int64{users}, []int64{users}))}
	}
	ticks := []fsm.HistoryPoint{tick(10, 1, 1, 9), {At: 20}, tick(30, 2, 2, 5), {At: 40}, tick(50, 2, 3, 0), {At: 60}}
	first := saved.Point{At: 30, Count: saved.Count{Users: 5, AsOf: 31}, Defined: 2}
	second := saved.Point{At: 50, Count: saved.Count{Empty: []string{"x"}, AsOf: 51}, Defined: 3, Changed: true}
	for q, want := range map[savedPeriod]saved.History{
		{Created: 2, To: 99, Now: 61}:            {Points: []saved.Point{first, second}, Gaps: []int64{40}},
		{Created: 2, From: 50, To: 60, Now: 661}: {Points: []saved.Point{second}, Gaps: []int64{60}},
		{Created: 4, To: 99, Now: 661}:           {},
	} {
		if got := q.in(ticks); !reflect.DeepEqual(got, want) {
			t.Errorf("%+v: %+v, want %+v", q, got, want)
		}
	}
}
