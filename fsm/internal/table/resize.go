package table

import "headcount/fsm/internal/arena"

const (
	// leafBytes is the average size of a leaf in a growing table. A write reads a whole leaf, so smaller ones are
	// faster. Larger ones lose less memory to their header and their free space.
	leafBytes = 384
	// leafBytesMin is the average below which leaves are merged.
	leafBytesMin = leafBytes / 3
	// mergesMax bounds the merges of one write, and is enough for what the removal of an ordinary leaf calls for.
	mergesMax = 16
)

// grow splits leaves until they have their average size.
func (t *Table) grow() {
	d := &t.directory
	for t.leaves.Used() > d.leaves()*leafBytes && d.depth < depthMax {
		begin, middle := d.nextToSplit()
		all := t.leaf(*d.slot(begin)).AppendTo(t.scratch[:0])
		t.release(d.slot(begin))
		d.grow()
		low := all[:0]
		t.scratch = all
		for _, x := range all {
			if x.Key.First() < middle {
				low = append(low, x)
			} else {
				t.scratch = append(t.scratch, x)
			}
		}
		t.store(d.slot(begin), low)
		t.store(d.slot(middle), t.scratch[len(all):])
		next, _ := d.nextToSplit()
		t.PrefetchLeaf(next)
	}
}

// shrink merges a few leaves if they are small. It does not while a view without a bound is open, which may have to
// put more users back into a merged leaf than one can hold.
func (t *Table) shrink() {
	d := &t.directory
	for range mergesMax {
		if t.leaves.Used() >= d.leaves()*leafBytesMin || d.leaves() == 1<<depthMin || t.uneven || t.IsPinned() {
			return
		}
		begin, middle := d.nextToMerge()
		low, high := t.leaf(*d.slot(begin)), t.leaf(*d.slot(middle))
		if low.Users()+high.Users() > LeafUsersMax {
			return
		}
		t.scratch = high.AppendTo(low.AppendTo(t.scratch[:0]))
		t.release(d.slot(begin))
		t.release(d.slot(middle))
		d.shrink()
		t.store(d.slot(begin), t.scratch)
	}
}

// store gives an empty slot a leaf with memberships that the table held before.
func (t *Table) store(slot *arena.Ref, members []Membership) {
	if len(members) > 0 {
		t.encode(slot, t.mustHeaderFor(members), members)
	}
}

func (t *Table) mustHeaderFor(members []Membership) header {
	h, ok := headerFor(members, t.expected)
	if !ok {
		panic("table: a leaf cannot hold memberships that the table held before")
	}
	return h
}

func (t *Table) encode(slot *arena.Ref, h header, members []Membership) {
	*slot = t.leaves.Alloc(h.needed())
	t.leaf(*slot).encode(h, members)
	t.members += int64(len(members))
}

// release frees a slot's leaf, if it has one. Other leaves may move.
func (t *Table) release(slot *arena.Ref) {
	if old := *slot; old != 0 {
		t.members -= int64(t.leaf(old).Len())
		*slot = 0
		t.free(old)
	}
}

// resize moves a slot's leaf into so many bytes, and returns it. Other leaves may move.
func (t *Table) resize(slot *arena.Ref, bytes int) Leaf {
	old := *slot
	*slot = t.leaves.Alloc(bytes)
	t.leaf(old).copyTo(t.leaf(*slot))
	t.free(old)
	return t.leaf(*slot)
}

// free gives back a leaf that the directory does not name, and follows the one that moves into its place.
func (t *Table) free(r arena.Ref) {
	if t.leaves.Free(r) {
		moved := t.leaf(r)
		*t.directory.slot(Key{moved.keys()[0], moved.header().head}.First()) = r
	}
}
