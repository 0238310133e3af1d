package cli

import (
	"slices"
	"strings"
	"testing"

	"headcount/pgsink"
)

func TestQuarantineIsDescribed(t *testing.T) {
	for words, q := range map[string]pgsink.Quarantine{
		"has 1 write that PostgreSQL refused, with no erasure or deletion among them":                {Rows: 1},
		"has 5 writes that PostgreSQL refused, with 1 erasure and 2 deletions among":                 {Rows: 5, Erasures: 1, Deletions: 2},
		"more than 9 writes that PostgreSQL refused, with no erasure or deletion among the newest 9": {Rows: 9, More: true},
	} {
		if got := describeQuarantine(q); !strings.Contains(got, words) {
			t.Errorf("%+v: %q lacks %q", q, got, words)
		}
	}
}

func TestAResyncCoversOnlyWhatWasFoundBeforeIt(t *testing.T) {
	streams := []pgsink.StreamStatus{{Shard: 0}, {Shard: 1, Ahead: &pgsink.Gap{From: 10, To: 20}}, {Shard: 2, Ahead: &pgsink.Gap{From: 30, To: 40}}}
	for resynced, want := range map[uint64][]int{0: {1, 2}, 10: {1, 2}, 11: {2}, 31: nil} {
		var got []int
		for _, f := range aheadFindings(streams, func(uint32) uint64 { return resynced }) {
			got = append(got, f.Shards...)
		}
		if !slices.Equal(got, want) {
			t.Errorf("after a resync at index %d: shards %v, want %v", resynced, got, want)
		}
	}
}
