package read

import (
	"slices"
	"sync"

	"headcount/node/internal/shards"
)

// adder adds up the counts of shards by title. The zero value is ready.
//
// Hashing every title of every shard would be most of the work, and the shard's writes would wait for it. But a shard
// lists its segments in the same order until one comes or goes. So the adder remembers where each position of each
// shard went the last time, and only checks that it has the same title.
type adder struct {
	mu     sync.Mutex
	titles []string         // in the order in which they were first seen
	place  map[string]int32 // in titles
	last   [][]int32        // by shard and position: a place
}

// sum returns the segments that have members at now, in no particular order, and by shard the entries that the counts
// include.
func (a *adder) sum(c *core, least floor, now int64) (segments []SegmentCount, indexes []uint64, _ error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.place == nil {
		a.place, a.last = make(map[string]int32), make([][]int32, len(c.Shards))
	}
	sums, indexes := make([]int64, len(a.titles)), make([]uint64, len(c.Shards))
	err := c.cover(least, func(s *shards.Shard) (stamp, error) {
		return stamped(s.Counts(), func(of shards.Counted) { sums, indexes[s.Number] = a.add(sums, s.Number, of, now) })
	})
	if err != nil {
		return nil, nil, err
	}
	segments = make([]SegmentCount, 0, len(sums))
	for place, count := range sums {
		if count > 0 {
			segments = append(segments, SegmentCount{a.titles[place], count})
		}
	}
	if len(a.titles) > 2*len(segments) { // most are gone
		a.titles, a.place, a.last = nil, nil, nil
	}
	return segments, indexes, nil
}

// add adds the counts of one shard to sums, which has an element for each title.
func (a *adder) add(sums []int64, shard uint32, of shards.Counted, now int64) (_ []int64, index uint64) {
	places, position := a.last[shard], 0
	var moved []SegmentCount // looked up after the shard's lock is released
	var movedTo []int
	index = of.Counts(now, func(title string, count int64) {
		if position < len(places) && a.titles[places[position]] == title {
			sums[places[position]] += count
		} else {
			moved, movedTo = append(moved, SegmentCount{title, count}), append(movedTo, position)
		}
		position++
	})
	places = slices.Grow(places, max(0, position-len(places)))[:position]
	for i, s := range moved {
		place, known := a.place[s.Title]
		if !known {
			place = int32(len(a.titles))
			a.place[s.Title], a.titles, sums = place, append(a.titles, s.Title), append(sums, 0)
		}
		sums[place] += s.UsersCount
		places[movedTo[i]] = place
	}
	a.last[shard] = places
	return sums, index
}
