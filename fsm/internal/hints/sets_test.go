package hints

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestIntersectKeepsAllSharedHintsAndFewOthers(t *testing.T) {
	draw := rand.New(rand.NewPCG(1, 2))
	some := func(count int) (hints []uint32) {
		for range count {
			hints = append(hints, draw.Uint32())
		}
		return hints
	}
	for _, size := range []int{0, 1, 2, 130, 65_000} {
		shared, strangers := some(size/2), some(10_000)
		kept := Intersect(slices.Concat(shared, strangers), slices.Concat(some(size-size/2), shared))
		if len(kept) < len(shared) || !slices.Equal(kept[:len(shared)], shared) || len(kept)-len(shared) > len(strangers)/50 {
			t.Errorf("of %d shared hints and %d others, %d are kept", len(shared), len(strangers), len(kept))
		}
	}
}
