package keysort

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortEqualsAComparisonSort(t *testing.T) {
	type item struct{ key, rest uint64 }
	compare := func(a, b item) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.rest, b.rest)) }
	draw := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		items, base, shift := make([]item, draw.IntN(20*few)), draw.Uint64(), draw.IntN(65) // from all keys to a single one
		for i := range items {
			items[i] = item{base ^ draw.Uint64()>>shift, draw.Uint64()}
		}
		want := slices.SortedFunc(slices.Values(items), compare)
		if got := Sort(items, func(it item) uint64 { return it.key }, compare); !slices.Equal(got, want) {
			t.Fatalf("%d items with keys of %d bits are out of order", len(want), 64-shift)
		}
	}
}
