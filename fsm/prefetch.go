package fsm

import (
	"fmt"

	"headcount/fsm/internal/histogram"
	"headcount/fsm/internal/prefetch"
	"headcount/fsm/internal/table"
)

// A record needs about ten places in memory, and each takes as long to read as everything else that the record costs.
// Prefetched together, many take little longer than one. So the table is prefetched for several records before the
// first of them is applied, and the histograms are changed for several records afterwards.

const (
	prefetchMax  = 16
	postponedMax = 2 * prefetchMax
)

// upcoming is a record that is about to be applied.
type upcoming struct {
	record  Record
	encoded []byte
	key     table.Key
	bucket  uint32   // in which a put ends
	inReach bool     // see bucketOf
	segment *segment // with that title when it was prefetched, nil: none
}

// prefetch decodes the next records, at most prefetchMax of count, and brings what they
// need into the processor's cache. It returns them and what follows.
func (st *state) prefetch(data []byte, count int) (next []upcoming, rest []byte, err error) {
	next = st.upcoming[:min(count, prefetchMax)]
	for i := range next {
		u := &next[i]
		if rest, err = u.record.decode(data); err != nil {
			return nil, nil, fmt.Errorf("record %d: %w", i, err)
		}
		u.encoded, data = data[:len(data)-len(rest)], rest
		u.key = st.keyOf(u.record.ID)
		st.table.PrefetchDirectory(u.key.First())
	}
	for i := range next {
		u := &next[i]
		st.table.PrefetchLeaf(u.key.First())
		u.bucket, u.inReach = st.bucketOf(u.record.Expiry)
		st.sums.prefetch(u.bucket)
		if u.segment = st.segments[string(u.record.Segment)]; u.segment != nil {
			prefetch.Of(u.segment)
		}
	}
	return next, data, nil
}

// find returns the segment of a record, nil if there is none, and looks up the user in it. It also returns the bucket
// in which the membership ends, 0 if there is none above the watermark.
func (st *state) find(u *upcoming, p *table.Place) (s *segment, bucket uint32) {
	if s = u.segment; s == nil || s.stage != inUse { // a record since prefetch may have begun or ended it
		if s = st.segments[string(u.record.Segment)]; s == nil {
			return nil, 0
		}
	}
	if st.table.Find(p, u.key, s.number); p.Bucket > st.watermark {
		return s, p.Bucket
	}
	return s, 0
}

// postponed is a change that a histogram does not have yet.
type postponed struct {
	histogram *histogram.Histogram
	bucket    uint32
	add       bool
	probe     histogram.Probe
}

// postpone has settle add a membership to the segment's histogram, or remove one.
func (st *state) postpone(s *segment, bucket uint32, add bool) {
	if st.postponedCount == postponedMax {
		st.settle()
	}
	c := &st.postponed[st.postponedCount]
	st.postponedCount++
	c.histogram, c.bucket, c.add = &s.histogram, bucket, add
	c.probe.Cell(c.histogram, st.histograms, bucket)
}

// settle makes the postponed changes. It must be called before a histogram is read or cleared.
func (st *state) settle() {
	changes := st.postponed[:st.postponedCount]
	st.postponedCount = 0
	for i := range changes {
		changes[i].probe.Number(st.histograms)
	}
	for i := range changes {
		if c := &changes[i]; c.add {
			c.probe.Add(c.histogram, st.histograms, c.bucket)
		} else {
			c.probe.Remove(c.histogram, st.histograms, c.bucket)
		}
	}
}

// load stores memberships of existing segments, for a restore or a split. It fails if one is stored already, or if
// their keys are no hashes.
func (st *state) load(members []table.Membership) bool {
	defer st.settle()
	var p table.Place
	for i, x := range members {
		if ahead := i + 2*loadAhead; ahead < len(members) {
			st.table.PrefetchDirectory(members[ahead].Key.First())
			st.table.PrefetchLeaf(members[ahead-loadAhead].Key.First())
		}
		if st.table.Find(&p, x.Key, x.Segment); p.Bucket != 0 || !st.hold(st.numbered[x.Segment], &p, x.Bucket) {
			return false
		}
	}
	return true
}

// loadAhead is how many memberships lie between the steps of load.
const loadAhead = prefetchMax / 2
