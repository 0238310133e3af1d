package table

import (
	"cmp"
	"math"
	"slices"
)

// Range is the keys whose first bits are from First to Last.
type Range struct{ First, Last uint64 }

// Has reports whether keys with these first bits are in the range.
func (r Range) Has(first uint64) bool { return r.First <= first && first <= r.Last }

// Everything is the range of all keys.
var Everything = Range{0, math.MaxUint64}

// View reads a range of the table once, in the order of the keys, as it was when the view was opened. Opening it copies
// nothing. Instead, a write ahead of the reader leaves an undo record of 16 bytes. When the reader gets to a leaf that
// has such records, it applies them to a copy.
//
// One goroutine reads a view, with the lock held shared.
type View struct {
	table  *Table
	serial uint64
	unread Range
	done   bool

	logs       *[1 << depthMin]undoLog // by the first bits of the key, so that a leaf's records are in one; nil: none yet
	records    int
	recordsMax int // 0: no bound
	lost       bool

	members  []Membership // scratch of Without
	filtered Leaf         // its result
}

// undo says in which bucket a membership ended before a write: 0 if there was none.
type undo struct {
	low             uint64 // of the key
	segment, bucket uint32
}

// undoLog has its records in the order of the writes, except for the first sorted ones.
type undoLog struct {
	records []undo
	sorted  int
}

// Open opens a view. It is lost if it has to hold more than recordsMax undo records at once; 0 is no bound.
func (t *Table) Open(keys Range, recordsMax int) *View {
	t.opened++
	v := &View{table: t, serial: t.opened, unread: keys, recordsMax: recordsMax}
	t.views = append(t.views, v)
	return v
}

// Opened returns how many views were opened so far.
func (t *Table) Opened() uint64 { return t.opened }

// ClosedUpTo reports whether all views are closed that existed when [Table.Opened] returned opened.
func (t *Table) ClosedUpTo(opened uint64) bool {
	return len(t.views) == 0 || t.views[0].serial > opened
}

// IsPinned reports whether a view without a bound is open.
func (t *Table) IsPinned() bool {
	return slices.ContainsFunc(t.views, func(v *View) bool { return v.recordsMax == 0 })
}

// UndoBytes returns about how much memory the undo records of all views take, with the free room of their logs.
func (t *Table) UndoBytes() (bytes int64) {
	for _, v := range t.views {
		bytes += int64(v.records) * 24
	}
	return bytes
}

// Close ends the view. The caller holds the lock exclusively.
func (v *View) Close() {
	v.table.views = slices.DeleteFunc(v.table.views, func(w *View) bool { return w == v })
	v.done, v.logs = true, nil
}

// Unread returns the keys that are still to be read. The view must not be done.
func (v *View) Unread() Range { return v.unread }

// Done reports whether there is nothing more to read.
func (v *View) Done() bool { return v.done }

// Records returns how many undo records the view holds.
func (v *View) Records() int { return v.records }

// Lost reports whether the view has ended early, because too much was written.
func (v *View) Lost() bool { return v.lost }

// note is called with a membership as it is, before it is written.
func (t *Table) note(x Membership) {
	for _, v := range t.views {
		if !v.done && v.unread.Has(x.Key.First()) {
			v.note(x)
		}
	}
}

func (v *View) note(x Membership) {
	if v.logs == nil {
		v.logs = new([1 << depthMin]undoLog)
	}
	log := &v.logs[x.Key.First()>>(64-depthMin)]
	// Repeated writes must not fill memory while a reader is slow. Sorting them out is costly, so it waits until the
	// logs have as many records as a quarter of the table.
	if n := len(log.records); n >= 2*log.sorted && n >= max(64, int(v.table.members>>depthMin)/4) {
		v.tidy(log)
	}
	log.records = append(log.records, undo{x.Key.Lo, x.Segment, x.Bucket})
	if v.records++; v.recordsMax > 0 && v.records > v.recordsMax {
		v.done, v.lost, v.logs = true, true, nil
	}
}

// tidy sorts a log by membership, and keeps only the earliest record of each.
func (v *View) tidy(log *undoLog) {
	if log.sorted == len(log.records) {
		return
	}
	v.records -= len(log.records)
	slices.SortStableFunc(log.records, compareUndo)
	log.records = slices.CompactFunc(log.records, func(a, b undo) bool { return compareUndo(a, b) == 0 })
	log.sorted = len(log.records)
	v.records += len(log.records)
}

func compareUndo(a, b undo) int {
	if a.low != b.low {
		return cmp.Compare(a.low, b.low)
	}
	return cmp.Compare(a.segment, b.segment)
}

// readAhead is how many leaves ahead of the reader are prefetched.
const readAhead = 8

// Next returns the next leaf, which is valid while the lock is held. The view must not be done.
func (v *View) Next() Leaf {
	t := v.table
	begin, end := t.directory.span(v.unread.First)
	t.PrefetchLeaf(begin + readAhead*(end-begin))
	return v.read(begin, end)
}

// SkipTo leaves out the leaves before the leaf of a key's first bits, and returns that leaf like [View.Next]. It returns
// nil if the key is not among the unread ones.
func (v *View) SkipTo(first uint64) Leaf {
	if v.done || !v.unread.Has(first) {
		return nil
	}
	begin, end := v.table.directory.span(first)
	v.unread.First = max(v.unread.First, begin)
	return v.read(begin, end)
}

// read returns what is unread of the leaf with this span. That is only a part if the leaf was merged meanwhile, or
// reaches beyond the view's range.
func (v *View) read(begin, end uint64) Leaf {
	part := Range{v.unread.First, min(end-1, v.unread.Last)}
	v.unread.First, v.done = end, part.Last == v.unread.Last
	l := v.table.leaf(*v.table.directory.slot(begin))
	var undone []Membership
	if v.logs != nil {
		undone = v.take(begin, end)
	}
	if part == (Range{begin, end - 1}) {
		if len(undone) == 0 {
			return l
		}
		if patched := patch(l, undone); patched != nil {
			return patched
		}
	}
	return v.restore(l, undone, part)
}

// take removes the records before end from the log of a leaf, and returns them as memberships, sorted.
func (v *View) take(begin, end uint64) (undone []Membership) {
	log := &v.logs[begin>>(64-depthMin)]
	v.tidy(log)
	for _, u := range log.records {
		k := Key{u.low, uint16(begin >> (64 - headBits))}
		if k.First() > end-1 {
			break
		}
		undone = append(undone, Membership{k, u.segment, u.bucket})
	}
	log.records, log.sorted = log.records[len(undone):], log.sorted-len(undone)
	if v.records -= len(undone); len(log.records) == 0 {
		log.records = nil
	}
	return undone
}

// restore returns a copy of a part of a leaf, with the undone memberships in place of its own.
func (v *View) restore(l Leaf, undone []Membership, part Range) Leaf {
	members := slices.Grow(undone, l.Len())
	for _, x := range l.AppendTo(members[len(members):]) {
		if _, found := slices.BinarySearchFunc(undone, x, compareMemberships); !found {
			members = append(members, x)
		}
	}
	members = slices.DeleteFunc(members, func(x Membership) bool { return x.Bucket == 0 || !part.Has(x.Key.First()) })
	slices.SortFunc(members, compareMemberships)
	return v.leafOf(members, nil)
}

// patch is restore for a whole leaf, and many times as fast. It returns nil unless all records undo renewals and
// additions, and the leaf's format holds the result.
func patch(l Leaf, undone []Membership) Leaf {
	if l == nil {
		return nil
	}
	l = slices.Clone(l)
	h := l.header()
	for _, x := range undone {
		var p Place
		switch l.find(&p, x.Key, x.Segment); {
		case p.Bucket == x.Bucket:
		case p.Bucket == 0 || h.words == 1:
			return nil
		case x.Bucket == 0:
			l.remove(p.word)
		case h.fits(p.user, x.Segment) && h.reaches(x.Bucket):
			l.setWord(h, p.word, h.pack(p.user, x.Segment, x.Bucket))
		default:
			return nil
		}
	}
	return l
}

// Without returns a leaf without the memberships for which remove returns true. It is valid until the next call.
func (v *View) Without(l Leaf, remove func(Membership) bool) Leaf {
	v.members = slices.DeleteFunc(l.AppendTo(v.members[:0]), remove)
	if len(v.members) == l.Len() {
		return l
	}
	v.filtered = v.leafOf(v.members, v.filtered)
	return v.filtered
}

// leafOf returns a leaf outside the table, in the memory of another if it can.
func (v *View) leafOf(members []Membership, old Leaf) Leaf {
	if len(members) == 0 {
		return nil
	}
	h := v.table.mustHeaderFor(members)
	l := h.leafIn(old)
	l.encode(h, members)
	return l
}

func compareMemberships(a, b Membership) int {
	return compareUndo(undo{low: a.Key.Lo, segment: a.Segment}, undo{low: b.Key.Lo, segment: b.Segment})
}
