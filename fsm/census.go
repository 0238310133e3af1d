package fsm

import (
	"math"

	"headcount/fsm/internal/table"
)

// A division counts in every membership of a shard, and so does the restore of a snapshot without histograms. They do
// it in bulk, with one loop for the digests and one for each segment, which is faster than the way of Apply.

const (
	// censusRunMax is how many memberships of a segment are collected, so that its histogram and its index are in the
	// cache for most of them. It is no power of two, or the runs would compete for the same lines of the cache.
	censusRunMax = 1000
	// censusMax bounds the collected memberships of all segments together: 16 MiB.
	censusMax = 2 << 20
)

// census counts memberships into the segments of a state whose read watermark is its watermark. A segment has them
// after settle.
type census struct {
	state *state
	run   int      // the room that each segment has in what follows
	sizes []uint16 // how much of it is in use, by the number of a segment

	buckets, hints []uint32
}

// add takes memberships that are above the watermark, and whose segments are in use. It leaves out their digests.
func (c *census) add(members []table.Membership) {
	if segments := len(c.state.numbered); c.run == 0 || c.run > 1 && segments*c.run > censusMax {
		c.settleSome(math.MaxInt)
		c.run = min(max(censusMax/(segments+segments/2+1), 1), censusRunMax) // with room for more segments
	}
	if more := len(c.state.numbered) - len(c.sizes); more > 0 {
		c.sizes = append(c.sizes, make([]uint16, more)...)
		c.buckets, c.hints = append(c.buckets, make([]uint32, more*c.run)...), append(c.hints, make([]uint32, more*c.run)...)
	}
	run, sizes, buckets, hints := c.run, c.sizes, c.buckets, c.hints
	for i := range members {
		x := &members[i]
		size := int(sizes[x.Segment])
		at := int(x.Segment)*run + size
		buckets[at], hints[at], sizes[x.Segment] = x.Bucket, hintOf(x.Key), uint16(size+1)
		if size+1 == run {
			c.settle(x.Segment)
		}
	}
}

// settle counts the collected memberships of a segment, and returns how many there were.
func (c *census) settle(number uint32) int {
	if int(number) >= len(c.sizes) || c.sizes[number] == 0 {
		return 0
	}
	st, from, n := c.state, int(number)*c.run, int(c.sizes[number])
	s := st.numbered[number]
	s.histogram.AddAll(st.histograms, c.buckets[from:from+n])
	s.index.addAll(st.hints, c.hints[from:from+n])
	s.stored, s.live, st.members = s.stored+int64(n), s.live+int64(n), st.members+int64(n)
	c.sizes[number] = 0
	return n
}

// settleSome settles segments until it has counted so many memberships, and reports whether any still waits. If none
// does, it frees the memory.
func (c *census) settleSome(members int) bool {
	for number := range c.sizes {
		if members -= c.settle(uint32(number)); members < 0 {
			return true
		}
	}
	c.sizes, c.buckets, c.hints = nil, nil, nil
	return false
}

// addDigests adds the digests of memberships to the sums of their buckets, and returns their total.
func (b *bucketSums) addDigests(seeds []uint64, members []table.Membership) (total uint64) {
	for i := range members {
		x := &members[i]
		sum := membershipDigest(seeds[x.Segment], x.Key, x.Bucket)
		if place := b.placeOf(x.Bucket); place != nil {
			*place += sum
		} else {
			b.add(x.Bucket, sum)
		}
		total += sum
	}
	return total
}
