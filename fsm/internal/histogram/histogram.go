package histogram

import (
	"math"
	"slices"
	"unsafe"
)

// Never is the bucket of the memberships that do not end. It has a counter of its own, so the groups need not reach
// it. It is in no sum, and is not dropped.
const Never = math.MaxUint32

const groupCells = 8

type group [groupCells]cell

// Histogram is the counts of one segment. The zero Histogram is empty.
type Histogram struct {
	first     uint32   // the span group that groups[0] is
	permanent uint32   // the count of Never
	groups    []uint32 // numbers of groups, 0: nothing ends there
}

// place says where a bucket is counted.
func place(bucket uint32) (group uint32, cell, position uint32) {
	span := bucket / SpanBuckets
	return span / groupCells, span % groupCells, bucket % SpanBuckets
}

// Add counts a membership that ends in bucket.
func (t *Histogram) Add(m *Memory, bucket uint32) {
	if bucket == Never {
		t.permanent++
		return
	}
	number, cell, position := place(bucket)
	c := &t.groupFor(m, number)[cell]
	*c = m.add(*c, position)
}

// AddAll is Add for many buckets. It has the common case, a number that has room in its block, without a call.
func (t *Histogram) AddAll(m *Memory, buckets []uint32) {
	for _, bucket := range buckets {
		number, cell, position := place(bucket)
		if i := number - t.first; i < uint32(len(t.groups)) && t.groups[i] != 0 && bucket != Never {
			if c := &m.groups.At(t.groups[i])[cell]; *c&form == block {
				width := c.width()
				bit := position << (width + 1)
				word := (*uint64)(unsafe.Add(unsafe.Pointer(m.blocks[width].At(c.number())), bit/64*8))
				if most := largest(width); *word>>(bit%64)&most != most {
					*word += 1 << (bit % 64)
					*c += blockOne
					continue
				}
			}
		}
		t.Add(m, bucket)
	}
}

// Remove undoes an Add. It panics if no membership is counted in the bucket.
func (t *Histogram) Remove(m *Memory, bucket uint32) {
	if bucket == Never && t.permanent > 0 {
		t.permanent--
		return
	}
	number, cell, position := place(bucket)
	if number-t.first >= uint32(len(t.groups)) || t.groups[number-t.first] == 0 {
		panic("histogram: a membership is removed that was not counted")
	}
	c := &m.groups.At(t.groups[number-t.first])[cell]
	*c = m.remove(*c, position)
}

// groupFor returns a group, and makes it if need be.
func (t *Histogram) groupFor(m *Memory, number uint32) *group {
	switch {
	case len(t.groups) == 0:
		t.first = number
		t.groups = append(t.groups, 0)
	case number < t.first:
		t.groups = slices.Insert(t.groups, 0, make([]uint32, t.first-number)...)
		t.first = number
	}
	if missing := int(number-t.first) + 1 - len(t.groups); missing > 0 {
		t.groups = append(t.groups, make([]uint32, missing)...)
	}
	ref := &t.groups[number-t.first]
	if *ref == 0 {
		var g *group
		*ref, g = m.groups.Alloc()
		return g
	}
	return m.groups.At(*ref)
}

// Sum returns how many memberships end in the buckets (low, high].
func (t *Histogram) Sum(m *Memory, low, high uint32) (n int64) {
	// As a range of whole groups, [from, to), to begin with.
	from, to := uint64(low)+1, uint64(high)+1
	const groupBuckets = groupCells * SpanBuckets
	begin, end := uint64(t.first)*groupBuckets, (uint64(t.first)+uint64(len(t.groups)))*groupBuckets
	from, to = max(from, begin), min(to, end)
	for from < to {
		next := min((from/SpanBuckets+1)*SpanBuckets, to)
		number, cell, position := place(uint32(from))
		ref := t.groups[number-t.first]
		if ref == 0 {
			from = (uint64(number) + 1) * groupBuckets
			continue
		}
		n += m.sum(m.groups.At(ref)[cell], position, position+uint32(next-from))
		from = next
	}
	return n
}

// Drop forgets the buckets up to and including bucket, and returns how many
// memberships ended in them.
func (t *Histogram) Drop(m *Memory, bucket uint32) (n int64) {
	number, cell, position := place(bucket)
	for len(t.groups) > 0 && t.first < number {
		n += t.dropGroup(m)
	}
	if len(t.groups) == 0 {
		return n
	}
	if t.first > number || t.groups[0] == 0 {
		return n
	}
	n += t.dropCells(m, cell)
	c := &m.groups.At(t.groups[0])[cell]
	kept, dropped := m.drop(*c, position+1)
	*c = kept
	return n + dropped
}

// dropGroup forgets the first group.
func (t *Histogram) dropGroup(m *Memory) (n int64) {
	if t.groups[0] != 0 {
		n = t.dropCells(m, groupCells)
		m.groups.Free(t.groups[0])
	}
	t.first++
	if t.groups = t.groups[1:]; len(t.groups) == 0 {
		t.groups = nil // so that it does not keep what lies before it
	}
	return n
}

// dropCells empties the first cells of the first group.
func (t *Histogram) dropCells(m *Memory, cells uint32) (n int64) {
	g := m.groups.At(t.groups[0])
	for i := range cells {
		kept, dropped := m.drop(g[i], SpanBuckets)
		g[i] = kept
		n += dropped
	}
	return n
}

// Clear forgets everything.
func (t *Histogram) Clear(m *Memory) {
	t.permanent = 0
	for len(t.groups) > 0 {
		t.dropGroup(m)
	}
}

// Bytes returns the size of the list of groups, in bytes.
func (t *Histogram) Bytes() int64 { return int64(4 * cap(t.groups)) }
