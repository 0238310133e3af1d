package hints

import (
	"cmp"
	"math/bits"

	"headcount/internal/keysort"
)

// Sorted returns the hints in ascending order. It may reuse their memory.
func Sorted(hints []uint32) []uint32 {
	return keysort.Sort(hints, func(hint uint32) uint64 { return uint64(hint) }, cmp.Compare)
}

// Intersect returns those hints that others has too, and about one in a hundred of the rest. It reuses the memory of hints.
func Intersect(hints, others []uint32) []uint32 {
	// A Bloom filter that sets two bits of one word.
	words := make([]uint64, 1<<bits.Len(uint(len(others)/2)))
	last := uint32(len(words) - 1)
	maskOf := func(hint uint32) uint64 { return 1<<(hint>>26) | 1<<(hint>>20&63) }
	for _, hint := range others {
		words[hint&last] |= maskOf(hint)
	}
	kept := 0
	for _, hint := range hints {
		hints[kept] = hint
		if mask := maskOf(hint); words[hint&last]&mask == mask {
			kept++
		}
	}
	return hints[:kept]
}
