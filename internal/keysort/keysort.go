// Package keysort sorts by a number that is spread evenly, such as a hash, several times as fast as a comparison sort.
package keysort

import (
	"math"
	"math/bits"
	"slices"
)

// few items are sorted faster by comparing them.
const few = 64

// Sort returns the items in the order of compare, which must order them by their keys first. It may reuse their memory.
//
// A counting sort by the first bits in which the keys differ leaves about one item in each group, and a comparison sort does the rest.
// So keys that are spread unevenly are sorted too, only no faster.
func Sort[T any](items []T, key func(T) uint64, compare func(a, b T) int) []T {
	if len(items) <= few {
		slices.SortFunc(items, compare)
		return items
	}
	least, most := uint64(math.MaxUint64), uint64(0)
	for _, item := range items {
		least, most = min(least, key(item)), max(most, key(item))
	}
	shift := max(bits.Len64(most-least)-bits.Len(uint(len(items))), 0)
	ends := make([]int32, (most-least)>>shift+2) // of the groups, once they are filled
	for _, item := range items {
		ends[(key(item)-least)>>shift+1]++
	}
	for group := 1; group < len(ends); group++ {
		ends[group] += ends[group-1]
	}
	sorted := make([]T, len(items))
	for _, item := range items {
		group := (key(item) - least) >> shift
		sorted[ends[group]] = item
		ends[group]++
	}
	begin := int32(0)
	for _, end := range ends {
		if end-begin > 1 {
			slices.SortFunc(sorted[begin:end], compare)
		}
		begin = end
	}
	return sorted
}
