package table

import (
	"math/bits"

	"headcount/fsm/internal/arena"
)

const (
	// depthMin is at least headBits, so that the keys of a leaf share their Hi.
	depthMin = 12
	// depthMax allows two billion leaves, more than an arena holds.
	depthMax = 31
)

// directory finds the leaf of a key by linear hashing. The leaves are split in the order of their keys. Those that are
// split already are found by one bit more than the others. When all are, the next round begins.
type directory struct {
	depth  uint8
	split  uint64      // how many of coarse are split
	coarse []arena.Ref // by the first depth bits
	fine   []arena.Ref // by one bit more; nil until a leaf is split
}

// newDirectory returns a directory of so many empty leaves, at least 1<<depthMin.
func newDirectory(leaves uint64) directory {
	depth := uint8(bits.Len64(leaves) - 1)
	d := directory{depth: depth, split: leaves - 1<<depth, coarse: make([]arena.Ref, 1<<depth)}
	if d.split > 0 {
		d.fine = make([]arena.Ref, 2<<depth)
	}
	return d
}

func (d *directory) leaves() int64 { return int64(len(d.coarse)) + int64(d.split) }

func (d *directory) bytes() int64 { return 4 * int64(len(d.coarse)+len(d.fine)) }

// slot returns where the leaf of a key's first bits is named.
func (d *directory) slot(first uint64) *arena.Ref {
	i := first >> ((63 - d.depth) & 63)
	if i/2 < d.split {
		return &d.fine[i]
	}
	return &d.coarse[i/2]
}

// span returns the first bits at which that leaf begins, and those at which the next one does: 0 after the last.
func (d *directory) span(first uint64) (begin, end uint64) {
	size := uint64(1) << ((64 - d.depth) & 63)
	if first>>((64-d.depth)&63) < d.split {
		size /= 2
	}
	begin = first &^ (size - 1)
	return begin, begin + size
}

// nextToSplit returns where the leaf begins that grow splits, and where its second half does.
func (d *directory) nextToSplit() (begin, middle uint64) {
	begin = d.split << (64 - d.depth)
	return begin, begin + 1<<(63-d.depth)
}

// grow splits the next leaf, which the caller has emptied.
func (d *directory) grow() {
	if d.fine == nil {
		d.fine = make([]arena.Ref, 2*len(d.coarse))
	}
	if d.split++; d.split == uint64(len(d.coarse)) {
		*d = directory{depth: d.depth + 1, coarse: d.fine}
	}
}

// nextToMerge returns where the two leaves begin that shrink joins.
func (d *directory) nextToMerge() (begin, middle uint64) {
	if d.split == 0 {
		size := uint64(1) << (64 - d.depth)
		return -(2 * size), -size // the last two
	}
	begin = (d.split - 1) << (64 - d.depth)
	return begin, begin + 1<<(63-d.depth)
}

// shrink undoes the last grow. The caller has emptied both leaves.
func (d *directory) shrink() {
	if d.split == 0 {
		half := len(d.coarse) / 2
		*d = directory{depth: d.depth - 1, split: uint64(half), coarse: make([]arena.Ref, half), fine: d.coarse}
	}
	d.split--
}
