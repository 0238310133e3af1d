package table

// The loops in this file run once for each membership of a shard. They have no branch that depends on the data.

// SetWords is the length of a set of users in [Leaf.Mark]. It has room for two of the largest leaves.
const SetWords = 2 * (LeafUsersMax + 1) / 64

// Set is a bit for each user of some leaves.
type Set [SetWords]uint64

// Mark adds the leaf's users to the sets of their segments, for the memberships that end after a bucket. setOf has an
// index into sets for every segment. The leaf's users get the bits from first on.
func (l Leaf) Mark(sets []Set, setOf []uint16, first int, after uint32) {
	h := *l.header()
	mask, buckets, segments, ended := h.mask(), h.bucketMask(), h.segmentMask(), int64(after)-int64(h.base)
	for at, end := headerBytes, h.offset(int(h.words)); at < end; at += int(h.width) {
		word := l.load(at) & mask
		live := uint64(ended-int64(word&buckets)) >> 63
		user := uint(first + h.userOf(word))
		sets[setOf[word>>(h.segmentShift&63)&segments]][user/64%SetWords] |= live << (user % 64)
	}
}

// Count adds to the count of each segment the leaf's users in it who are in the set, as [Leaf.Mark] numbers them.
func (l Leaf) Count(counts []int64, set *Set, first int, after uint32) {
	h := *l.header()
	mask, buckets, segments, ended := h.mask(), h.bucketMask(), h.segmentMask(), int64(after)-int64(h.base)
	for at, end := headerBytes, h.offset(int(h.words)); at < end; at += int(h.width) {
		word := l.load(at) & mask
		live := uint64(ended-int64(word&buckets)) >> 63
		user := uint(first + h.userOf(word))
		counts[word>>(h.segmentShift&63)&segments] += int64(set[user/64%SetWords] >> (user % 64) & live)
	}
}
