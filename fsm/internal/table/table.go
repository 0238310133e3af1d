package table

import (
	"iter"
	"slices"

	"headcount/fsm/internal/arena"
	"headcount/fsm/internal/prefetch"
)

// prefetchBytesMax bounds what is prefetched of a leaf.
const prefetchBytesMax = 1024

// Table is the memberships of one shard. Make one with [New].
type Table struct {
	leaves    *arena.Arena
	directory directory
	expected  outlook
	members   int64
	scratch   []Membership // of the leaves that are being encoded anew
	unpacked  Leaf         // see unpack
	uneven    bool         // see SetUneven
	discarded uint64       // see Discard

	views  []*View // that are open, oldest first
	opened uint64  // how many views were ever opened
}

// New returns an empty table.
func New() *Table { return &Table{leaves: arena.New(), directory: newDirectory(1 << depthMin)} }

// Bytes returns how much memory the table holds, in bytes.
func (t *Table) Bytes() int64 { return t.leaves.Bytes() + t.directory.bytes() }

// Used returns how much of [Table.Bytes] is in use.
func (t *Table) Used() int64 { return t.leaves.Used() + t.directory.bytes() }

// Leaves returns how many leaves the table has, empty ones included.
func (t *Table) Leaves() int64 { return t.directory.leaves() }

// ExpectAbove tells the table that future memberships will end after this bucket. Other memberships can be stored too, at a
// higher cost.
func (t *Table) ExpectAbove(bucket uint32) { t.expected.bucket = bucket }

func (t *Table) leaf(r arena.Ref) Leaf {
	if r == 0 {
		return nil
	}
	return t.leaves.At(r)
}

// PrefetchDirectory begins to read what PrefetchLeaf needs. To look up many keys, call it for all of them, then
// PrefetchLeaf for all, and then Find: the processor then waits for many places in memory at once.
func (t *Table) PrefetchDirectory(first uint64) { prefetch.Of(t.directory.slot(first)) }

// PrefetchLeaf begins to read the leaf of a key's first bits.
func (t *Table) PrefetchLeaf(first uint64) {
	if l := t.leaf(*t.directory.slot(first)); l != nil {
		prefetch.Bytes(l[:min(len(l), prefetchBytesMax)])
	}
}

// Place is where a membership is, or would be. It is valid until the table is written.
type Place struct {
	Membership // Bucket is 0 if the table does not hold it

	slot *arena.Ref
	leaf Leaf
	user int // in the leaf
	word int // the index
}

// Find looks up a membership.
func (t *Table) Find(p *Place, k Key, segment uint32) {
	p.slot = t.directory.slot(k.First())
	t.leaf(*p.slot).find(p, k, segment)
}

func (l Leaf) find(p *Place, k Key, segment uint32) {
	if p.Membership, p.leaf = (Membership{k, segment, 0}), l; l == nil {
		p.user, p.word = 0, 0
		return
	}
	h := l.header()
	user, found := l.user(k)
	if p.user, p.word = user, int(h.words); !found {
		return
	}
	if p.word = l.search(h, h.placeOf(user, segment)); p.word < int(h.words) {
		if word := l.word(h, p.word); h.userOf(word) == user && h.segmentOf(word) == segment {
			p.Bucket = h.bucketOf(word)
		}
	}
}

// AppendRow appends the memberships of a user, in the order of the segments.
func (t *Table) AppendRow(dst []Membership, k Key) []Membership {
	l := t.leaf(*t.directory.slot(k.First()))
	if l == nil {
		return dst
	}
	user, found := l.user(k)
	if !found {
		return dst
	}
	h := l.header()
	return l.appendRange(dst, l.search(h, h.rowOf(user)), l.search(h, h.rowOf(user+1)))
}

// Set adds the membership at p, or changes its bucket. It fails, and changes nothing, if the leaf has too many users,
// which does not happen while keys are hashes.
func (t *Table) Set(p *Place, bucket uint32) bool {
	t.note(p.Membership)
	t.expected.segment = max(t.expected.segment, p.Segment)
	l := p.leaf
	if l == nil || !l.header().fits(p.user, p.Segment) || !(l.header().reaches(bucket) || bucket == Never && l.markPermanent()) {
		return t.setAnew(p, bucket)
	}
	h := l.header()
	word := h.pack(p.user, p.Segment, bucket)
	if p.Bucket != 0 {
		l.setWord(h, p.word, word)
		return true
	}
	t.members++
	needed := h.needed() + int(h.width)
	if p.user == int(h.users) {
		needed += keyBytes
	}
	if needed <= len(l) {
		l.insert(p.word, word, p.Key)
		return true
	}
	t.resize(p.slot, needed).insert(p.word, word, p.Key)
	t.grow()
	return true
}

// setAnew is Set for a membership that does not fit the leaf's format.
func (t *Table) setAnew(p *Place, bucket uint32) bool {
	t.scratch = p.leaf.AppendTo(t.scratch[:0])
	if p.Bucket == 0 {
		t.scratch = slices.Insert(t.scratch, p.word, p.Membership)
	}
	t.scratch[p.word].Bucket = bucket
	h, ok := headerFor(t.scratch, t.expected)
	if ok {
		t.release(p.slot)
		t.encode(p.slot, h, t.scratch)
		t.grow()
	}
	return ok
}

// Remove removes the membership at p, which the table holds.
func (t *Table) Remove(p *Place) {
	t.note(p.Membership)
	if l := p.leaf; l.Len() == 1 {
		t.release(p.slot)
	} else {
		t.members--
		l.remove(p.word)
		// With room for a few more, so that a leaf does not move back and forth.
		if roomy := l.header().needed() + 4*keyBytes; arena.SizeFor(roomy) < len(l) {
			t.resize(p.slot, roomy)
		}
	}
	t.shrink()
}

// RemoveOfUser removes the memberships of a user for which remove returns true. remove must not use the table.
func (t *Table) RemoveOfUser(k Key, remove func(Membership) bool) {
	slot := t.directory.slot(k.First())
	if *slot == 0 {
		return
	}
	if _, found := t.leaf(*slot).user(k); found {
		t.filter(slot, func(x Membership) bool {
			if x.Key != k || !remove(x) {
				return false
			}
			t.note(x)
			return true
		})
	}
}

// Sweep removes the memberships of one leaf for which remove returns true. remove must not use the table. A pass
// begins with from = 0, and goes on from what Sweep returns until that is 0. It visits every membership that is there
// throughout, and may visit one twice.
//
// Open views lose what Sweep removes. The caller sees to it that they would ignore it.
func (t *Table) Sweep(from uint64, remove func(Membership) bool) (next uint64, visited int) {
	begin, end := t.directory.span(from)
	t.PrefetchLeaf(end + 2*(end-begin))
	return end, t.filter(t.directory.slot(from), remove)
}

func (t *Table) filter(slot *arena.Ref, remove func(Membership) bool) (visited int) {
	t.scratch = t.leaf(*slot).AppendTo(t.scratch[:0])
	visited = len(t.scratch)
	if kept := slices.DeleteFunc(t.scratch, remove); len(kept) < visited {
		t.release(slot)
		t.store(slot, kept)
	}
	t.shrink()
	return visited
}

// Read returns the leaf of a key's first bits, and the first bits at which the next one begins: 0 after the last. The
// leaf is valid until the table is written.
func (t *Table) Read(first uint64) (l Leaf, next uint64) {
	begin, end := t.directory.span(first)
	t.PrefetchLeaf(begin + readAhead*(end-begin))
	return t.leaf(*t.directory.slot(first)), end
}

// In returns the leaves that begin in a range, in the order of their keys. A leaf must begin at its first key, and the
// table must not be written meanwhile.
func (t *Table) In(keys Range) iter.Seq[Leaf] {
	return func(yield func(Leaf) bool) {
		for l, next := t.Read(keys.First); yield(l) && next-1 < keys.Last; {
			l, next = t.Read(next)
		}
	}
}
