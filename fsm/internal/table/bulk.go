package table

import (
	"cmp"
	"math/bits"
	"slices"
)

// A restore fills a table in the order of the keys, and a split empties one in that order while it fills two others.

// reservedLeavesMax bounds the memory that Reserve takes on trust: 192 MiB, for a table of 12 GiB. Leaves are larger
// for a while if a table needs more.
const reservedLeavesMax = 1 << 25

// LeavesFor returns how many leaves a table has whose memberships take so many bytes.
func LeavesFor(bytes int64) int64 { return bytes / leafBytes }

// Reserve gives an empty table about so many leaves, and makes it uneven. Without it, memberships that come in the
// order of their keys would crowd into the first few leaves.
func (t *Table) Reserve(leaves int64) {
	t.directory, t.uneven = newDirectory(uint64(min(max(leaves, 1<<depthMin), reservedLeavesMax))), true
}

// SetUneven says whether a range of the table is empty because it is being filled or discarded. The leaves are not
// merged then: their average size says nothing about the full ones.
func (t *Table) SetUneven(uneven bool) { t.uneven = uneven }

// AddAll adds memberships whose keys no open view has still to read. Those of a user must be adjacent, and in the order
// of their segments. It stops, and fails, at one that the table holds already or that Set refuses.
//
// It is fastest if the memberships of each leaf are adjacent too, and the leaf is empty.
func (t *Table) AddAll(members []Membership) bool {
	const ahead = 8 // memberships between the steps of prefetching
	var p Place
	for len(members) > 0 {
		x, added := members[0], 1
		if len(members) > 2*ahead {
			t.PrefetchDirectory(members[2*ahead].Key.First())
			t.PrefetchLeaf(members[ahead].Key.First())
		}
		if t.Find(&p, x.Key, x.Segment); p.leaf == nil {
			added = t.addLeaf(&p, members)
		} else if p.Bucket != 0 || !t.Set(&p, x.Bucket) {
			added = 0
		}
		if added == 0 {
			return false
		}
		members = members[added:]
	}
	return true
}

// addLeaf makes the empty leaf at p of the first memberships, as many as belong there. It returns how many those are,
// or 0 if no leaf can hold them.
func (t *Table) addLeaf(p *Place, members []Membership) (n int) {
	begin, end := t.directory.span(p.Key.First())
	for keys := (Range{begin, end - 1}); n < len(members) && keys.Has(members[n].Key.First()); n++ {
		if n > 0 && members[n].Key == members[n-1].Key && members[n].Segment == members[n-1].Segment {
			return 0
		}
		t.expected.segment = max(t.expected.segment, members[n].Segment)
	}
	h, ok := headerFor(members[:n], t.expected)
	if !ok {
		return 0
	}
	t.encode(p.slot, h, members[:n])
	t.grow()
	return n
}

// Discard frees some of the leaves before a key's first bits, and gives their memory back to the operating system. It
// spares those that an open view has still to read. It returns how many bytes the leaves took, and whether it could
// free more at once. The table must be uneven, and nobody may look up those keys again.
func (t *Table) Discard(before uint64) (bytes int64, more bool) {
	const leavesMax = 256
	for _, v := range t.views {
		if !v.done {
			before = min(before, v.unread.First)
		}
	}
	defer t.leaves.Trim()
	for range leavesMax {
		_, end := t.directory.span(t.discarded)
		if end-1 >= before {
			return bytes, false
		}
		slot := t.directory.slot(t.discarded)
		bytes += int64(len(t.leaf(*slot)))
		t.release(slot)
		t.discarded = end
	}
	return bytes, true
}

// Sorter puts memberships into the order in which [Table.AddAll] is fastest. The zero Sorter is ready.
type Sorter struct {
	sorted []Membership
	ends   []int32
}

// Sort returns the memberships by key and segment. The result is valid until the next call. Keys are spread evenly, so
// it distributes them over as many bins as there are memberships, and compares only within a bin.
func (s *Sorter) Sort(members []Membership) []Membership {
	if len(members) == 0 {
		return nil
	}
	low, high := members[0].Key.First(), uint64(0)
	for _, x := range members {
		low, high = min(low, x.Key.First()), max(high, x.Key.First())
	}
	shift := max(bits.Len64(high-low)-bits.Len(uint(len(members))), 0)
	s.ends = append(s.ends[:0], make([]int32, (high-low)>>shift+2)...)
	for _, x := range members {
		s.ends[(x.Key.First()-low)>>shift+1]++
	}
	for bin := range s.ends[1:] {
		s.ends[bin+1] += s.ends[bin] // where the next bin begins, until it is filled
	}
	s.sorted = slices.Grow(s.sorted[:0], len(members))[:len(members)]
	for _, x := range members {
		end := &s.ends[(x.Key.First()-low)>>shift]
		s.sorted[*end] = x
		*end++
	}
	begin := int32(0)
	for _, end := range s.ends {
		if end-begin > 1 {
			slices.SortFunc(s.sorted[begin:end], byKey)
		}
		begin = end
	}
	return s.sorted
}

func byKey(a, b Membership) int {
	if a.Key.Hi != b.Key.Hi {
		return cmp.Compare(a.Key.Hi, b.Key.Hi)
	}
	return compareMemberships(a, b)
}
