package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// The body's hash is its ETag, which must be the same on nodes of all versions.
func TestCountsAreEncodedAsByPackageJSON(t *testing.T) {
	all := []SegmentCount{{"sports", 1 << 40}, {"<a&b>", 2}, {" Köln ", 3}, {"a\u2028b", 4}}
	for c := range 256 {
		all = append(all, SegmentCount{string([]byte{'a', byte(c)}), 1})
	}
	for _, segments := range [][]SegmentCount{{}, all[:1], all} {
		var want bytes.Buffer
		e := json.NewEncoder(&want)
		e.SetEscapeHTML(false)
		var v CountsView
		if err := errors.Join(e.Encode(segments), v.fill(segments)); err != nil || !bytes.Equal(v.Body, want.Bytes()) {
			t.Errorf("got %s, want %s: %v", v.Body, &want, err)
		}
	}
}

// BenchmarkCountsView measures what a reader of all counts waits for when they have changed, once they are added up.
func BenchmarkCountsView(b *testing.B) {
	segments := make([]SegmentCount, 5000)
	for i, rank := range rand.Perm(len(segments)) {
		segments[i] = SegmentCount{fmt.Sprint("segment-", i), int64(1_000_000 / (1 + rank))}
	}
	b.ReportAllocs()
	for b.Loop() {
		if err := new(CountsView).fill(sortLargestFirst(slices.Clone(segments))); err != nil {
			b.Fatal(err)
		}
	}
}
