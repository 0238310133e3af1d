package drive

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// How far ahead expiries lie, in seconds. The least keeps a late write from being one that has
// already expired.
const (
	lifetimeMin = 3600 + 60
	lifetimeMax = 14 * 24 * 3600
)

// zipf is a table in which the segments are as frequent as Zipf's law has them: the second half as
// frequent as the first, the third a third. A segment is drawn by looking at any place.
func zipf(segments int) []uint16 {
	var sum float64
	for rank := range segments {
		sum += 1 / float64(rank+1)
	}
	table := make([]uint16, 1<<18)
	rank, until := 0, 1/sum
	for i := range table {
		for rank < segments-1 && float64(i) >= until*float64(len(table)) {
			rank++
			until += 1 / (float64(rank+1) * sum)
		}
		table[i] = uint16(rank)
	}
	return table
}

// Membership is a membership drawn for a write. A user's ID and a segment's title are a prefix followed by the number.
type Membership struct {
	User, Segment uint32
	Expiry        int64 // Unix seconds
}

// draw chooses memberships. Two draws of the same seed and stream choose the same.
type draw struct {
	random   *rand.Rand
	segments []uint16 // see zipf
	users    int
	next     *atomic.Uint32    // nil: users are drawn; else each is the next one
	source   func() Membership // if it is not nil, nothing is drawn
}

func newDraw(w Workload, stream int, segments []uint16) draw {
	return draw{random: rand.New(rand.NewPCG(w.Seed, uint64(stream))), segments: segments, users: w.Users, source: w.Source}
}

func (d *draw) membership(now time.Time) (m Membership) {
	if d.source != nil {
		return d.source()
	}
	if d.next != nil {
		m.User = d.next.Add(1) - 1
	} else {
		m.User = uint32(d.random.IntN(d.users))
	}
	m.Segment = uint32(d.segments[d.random.IntN(len(d.segments))])
	m.Expiry = now.Unix() + lifetimeMin + d.random.Int64N(lifetimeMax-lifetimeMin)
	return m
}
