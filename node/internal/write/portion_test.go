package write

import (
	"slices"
	"strings"
	"testing"
)

func TestThePortionsForALeaderAddUpToAWhole(t *testing.T) {
	for _, c := range []struct {
		name    string
		leaders string // by shard; a capital letter marks one with a batch, and ? a batch without a leader
		writes  int
		want    []int // parts of the batches
	}{
		{"every shard has a batch", "ABCAAB", 30, []int{62, 63, 64, 1, 1, 1}},
		{"some shards have none", "aBcAab", 30, []int{64, 64}},
		{"a leader of few shards gets too few writes", "ABAAAA", 20, []int{60, 0, 1, 1, 1, 1}},
		{"a shard has no leader", "A?AB", 30, []int{63, 0, 1, 64}},
		{"one node leads as many shards as there can be", strings.Repeat("A", wholePortion), 30, slices.Repeat([]int{1}, wholePortion)},
	} {
		batches, leaders := make([]*batch, len(c.leaders)), make([]string, len(c.leaders))
		for shard, letter := range strings.Split(c.leaders, "") {
			leaders[shard] = strings.Trim(strings.ToUpper(letter), "?")
			if letter == strings.ToUpper(letter) {
				batches[shard] = new(batch)
			}
		}
		assignPortions(batches, leaders, 1, c.writes)
		var got []int
		for _, b := range batches {
			if b != nil {
				got = append(got, b.portion.Parts)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the portions are %v, want %v", c.name, got, c.want)
		}
	}
}
