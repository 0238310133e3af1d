package hints

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestListsBehaveLikeSlices(t *testing.T) {
	r, m := rand.New(rand.NewPCG(1, 0)), NewMemory(0)
	var lists [8]List
	var want [len(lists)][]uint32
	most := int64(0)
	for range 5_000 {
		i := r.IntN(len(lists))
		if r.IntN(8) == 0 {
			lists[i].Clear(m)
			want[i] = nil
		}
		for range r.IntN(2 * blockHints) {
			want[i] = append(want[i], r.Uint32())
			lists[i].Add(m, want[i][len(want[i])-1])
		}
		used := int64(0)
		for i := range lists {
			if got := lists[i].AppendTo(m, nil); !slices.Equal(got, want[i]) || lists[i].Len() != len(got) {
				t.Fatalf("list %d has %d hints: %v, want %v", i, lists[i].Len(), got, want[i])
			}
			used += int64(len(want[i])+blockHints-1) / blockHints * blockBytes
		}
		if most = max(most, used); m.Used() != used || m.blocks.Used() != most {
			t.Fatalf("%d bytes are used and %d allocated, want %d and %d", m.Used(), m.blocks.Used(), used, most)
		}
	}
}
