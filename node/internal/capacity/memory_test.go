package capacity

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/record"
)

func TestAReportCorrectsTheEstimate(t *testing.T) {
	for _, c := range []struct {
		name           string
		estimates      []int64 // one a second
		lostShard      bool    // before the last
		reported, want int64
	}{
		{"this node has not swept", []int64{90, 90}, false, 10, 10},
		{"the other has not", []int64{90, 50, 10}, false, 90, 90},
		{"writes since the report", []int64{50, 70, 90}, false, 70, 90},
		{"the same, and this node has not swept", []int64{80, 85, 90}, false, 10, 20},
		{"writes long ago", []int64{10, 90, 90, 90, 90}, false, 10, 10},
		{"a move since the report", []int64{90, 45}, true, 90, 45},
	} {
		var g gauge
		for second, bytes := range c.estimates {
			e := estimate{time.Unix(int64(second), 0), bytes, 2}
			if c.lostShard && second == len(c.estimates)-1 {
				e.shards--
			}
			g.note(e)
		}
		if got := g.correct(c.reported); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}

func TestFullMemoryRefusesOptOutsAndErasuresLast(t *testing.T) {
	records := map[string]fsm.Record{
		"addition": {Op: fsm.OpPut, Segment: []byte("news")}, "opt-out": {Op: fsm.OpPut, Segment: []byte("optout")},
		"removal": {Op: fsm.OpDelete}, "ordered": {Op: fsm.OpDelete, Window: 600}, "erasure": {Op: fsm.OpErase}, "suppression": {Op: fsm.OpSuppress},
	}
	for want, full := range map[string]fullMemory{
		"addition":                 {},
		"addition opt-out ordered": {spent: true},
		"addition erasure opt-out ordered suppression": {spent: true, swamped: true},
	} {
		refused := slices.DeleteFunc(slices.Sorted(maps.Keys(records)), func(name string) bool {
			return !full.refuses(new(records[name]), record.TitlesOf("optout"))
		})
		if got := strings.Join(refused, " "); got != want {
			t.Errorf("refused are %q, want %q", got, want)
		}
	}
}
