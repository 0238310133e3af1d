package table

// The loops in this file run once for each membership of a shard. They have no branch that depends on the data.

// SetWords is the length of a set of users in [Reader.Mark]. It has room for two of the largest leaves.
const SetWords = 2 * (LeafUsersMax + 1) / 64

// Set is a bit for each user of some leaves.
type Set [SetWords]uint64

// Reader takes the words of leaves apart. It has in fields what its loops need of the leaf's format, because
// there are too few registers to keep all that in variables.
type Reader struct {
	After uint32 // only memberships that end after this bucket count

	mask, buckets, segments uint64
	ended                   uint64 // After as the leaf counts its buckets; it may be negative
	first                   uint64
	segmentShift, userShift uint64
}

// begin prepares for a leaf whose users get the bits of a set from first on.
func (r *Reader) begin(l Leaf, first int) (end, width int) {
	h := l.header()
	r.mask, r.buckets, r.segments = h.mask(), h.bucketMask(), h.segmentMask()
	r.ended, r.first = uint64(r.After)-uint64(h.base), uint64(first)
	r.segmentShift, r.userShift = uint64(h.segmentShift), uint64(h.userShift)
	return h.offset(int(h.words)), int(h.width)
}

// cut takes the eight bytes at which a word begins. live is 1 if the membership counts, or else 0.
func (r *Reader) cut(word uint64) (user, segment, live uint64) {
	word &= r.mask
	return word>>(r.userShift&63) + r.first, word >> (r.segmentShift & 63) & r.segments, (r.ended - word&r.buckets) >> 63
}

// Mark adds the users of a leaf to the sets of their segments, at the bits from first on. setOf has a set for every
// segment.
func (r *Reader) Mark(l Leaf, first int, setOf []*Set) {
	end, width := r.begin(l, first)
	for at := headerBytes; at < end; at += width {
		user, segment, live := r.cut(l.load(at))
		setOf[segment][user/64%SetWords] |= live << (user % 64)
	}
}

// Count adds to the count of each segment those of its users in a leaf who are in the set, at the bits from first on.
func (r *Reader) Count(l Leaf, first int, set *Set, counts []int64) {
	end, width := r.begin(l, first)
	for at := headerBytes; at < end; at += width {
		user, segment, live := r.cut(l.load(at))
		counts[segment] += int64(set[user/64%SetWords] >> (user % 64) & live)
	}
}
