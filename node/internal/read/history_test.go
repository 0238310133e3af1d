package read

import (
	"slices"
	"testing"

	"headcount/fsm"
)

func TestHistoryLeavesOutTicksThatNotAllShardsHave(t *testing.T) {
	for _, c := range []struct {
		shards [][]Point
		want   []Point
	}{
		{[][]Point{{{1, 5, 0}, {2, 0, 0}}}, []Point{{1, 5, 0}, {2, 0, 0}}},
		{[][]Point{{{1, 5, 0}, {2, 6, 0}}, {{1, 10, 0}, {2, 0, 0}}}, []Point{{1, 15, 0}, {2, 6, 0}}},
		{[][]Point{{{1, 5, 0}, {2, 6, 0}, {3, 7, 0}}, {{1, 10, 0}, {2, 20, 0}}}, []Point{{1, 15, 0}, {2, 26, 0}}},  // has not ticked yet
		{[][]Point{{{2, 6, 0}, {3, 7, 0}}, {{1, 10, 0}, {2, 20, 0}, {3, 30, 0}}}, []Point{{2, 26, 0}, {3, 37, 0}}}, // keeps fewer
		{[][]Point{{{1, 1, 0}, {3, 3, 0}}, {{1, 10, 0}, {2, 20, 0}, {3, 30, 0}}, {{2, 200, 0}, {3, 300, 0}}}, []Point{{3, 333, 0}}},
		{[][]Point{{{1, 1, 0}, {2, 2, 9}}, {{1, 1, 7}, {2, 2, 8}}}, []Point{{1, 2, 7}, {2, 4, 9}}}, // counted late
		{[][]Point{{{1, 1, 0}}, {}, {{1, 1, 0}}}, nil},
		{[][]Point{{}, {{1, 1, 0}}}, nil},
	} {
		var shards [][]fsm.HistoryCount
		for _, points := range c.shards {
			var counts []fsm.HistoryCount
			for _, p := range points {
				counts = append(counts, fsm.HistoryCount{At: p.At, Count: p.UsersCount, CountedAt: p.CountedAt})
			}
			shards = append(shards, counts)
		}
		if got := sumHistory(shards); !slices.Equal(got, c.want) {
			t.Errorf("%v: %v, want %v", c.shards, got, c.want)
		}
	}
}
