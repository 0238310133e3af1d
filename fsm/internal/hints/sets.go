package hints

import (
	"math/bits"
	"slices"
)

// Both functions rely on hints being hashes for their speed, but not for their results.

// Sorted returns the hints in ascending order. It may reuse their memory.
func Sorted(hints []uint32) []uint32 {
	const few = 64
	if len(hints) <= few {
		slices.Sort(hints)
		return hints
	}
	// A counting sort by the first bits leaves about one hint in each group.
	shift := 32 - bits.Len(uint(len(hints)))
	ends := make([]uint32, 1<<(32-shift)+1)
	for _, hint := range hints {
		ends[hint>>shift+1]++
	}
	for group := 1; group < len(ends); group++ {
		ends[group] += ends[group-1]
	}
	sorted := make([]uint32, len(hints))
	for _, hint := range hints {
		sorted[ends[hint>>shift]] = hint
		ends[hint>>shift]++
	}
	begin := uint32(0)
	for _, end := range ends {
		if end-begin > 1 {
			slices.Sort(sorted[begin:end])
		}
		begin = end
	}
	return sorted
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
