package fsm

import (
	"fmt"

	"headcount/fsm/internal/histogram"
	"headcount/fsm/internal/order"
	"headcount/fsm/internal/prefetch"
	"headcount/fsm/internal/table"
)

// A record needs about ten places in memory, and each takes as long to read as everything else that the record costs.
// Prefetched together, many take little longer than one. So the table is prefetched for several records before the
// first of them is applied, and what is kept by bucket is changed for several records afterwards.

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
	toDraft bool     // the limit of segments does not hold
	segment *segment // the record's segment when it was prefetched; nil: none

	orderKey order.Key // of an ordered record

	wasRounded, wasUploaded bool // as it arrived; applying makes it a plain put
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
		if u.record.Op.hasHash() {
			u.key, _ = UserHash(u.record.ID).key() // decode has checked it
		} else {
			u.key = st.keyOf(u.record.ID)
		}
		st.tableOf(u.key).PrefetchDirectory(u.key.First())
	}
	for i := range next {
		u := &next[i]
		st.tableOf(u.key).PrefetchLeaf(u.key.First())
		if u.record.IsOrdered() {
			if u.orderKey = orderKey(u.key, u.record.Segment); st.order != nil {
				st.order.Prefetch(u.orderKey)
			}
		}
		u.toDraft = u.record.Op == OpLoadMember
		u.wasRounded, u.wasUploaded = u.record.Op == OpPutRounded, u.record.Upload != 0
		u.bucket, u.inReach = st.bucketOf(u.record.Expiry)
		if u.segment = st.segments[string(u.record.Segment)]; u.segment != nil {
			prefetch.Of(u.segment)
			prefetch.Of(&u.segment.index)
		}
	}
	return next, data, nil
}

// prefetchRows begins to bring the rows of a few users into the processor's cache.
func (st *state) prefetchRows(keys []table.Key) {
	for _, key := range keys {
		st.tableOf(key).PrefetchDirectory(key.First())
	}
	for _, key := range keys {
		st.tableOf(key).PrefetchLeaf(key.First())
	}
}

// find returns the segment of a record, nil if there is none, and looks up the user in it. It also returns the bucket
// in which the membership ends, 0 if there is none above the watermark.
func (st *state) find(u *upcoming, p *table.Place) (s *segment, bucket uint32) {
	if s = u.segment; s == nil || s.stage != inUse { // a record since prefetch may have begun or ended it
		if s = st.segments[string(u.record.Segment)]; s == nil {
			return nil, 0
		}
	}
	if st.tableOf(u.key).Find(p, u.key, s.number); p.Bucket > st.watermark {
		return s, p.Bucket
	}
	return s, 0
}

// postponed is a change that a histogram and the bucket sums do not have yet.
type postponed struct {
	histogram *histogram.Histogram
	sum       uint64
	bucket    uint32
	add       bool
	probe     histogram.Probe
}

// postpone has settle add a membership to the segment's histogram or remove one, and add to the sum of its bucket.
func (st *state) postpone(s *segment, bucket uint32, add bool, sum uint64) {
	if st.postponedCount == postponedMax {
		st.settle()
	}
	c := &st.postponed[st.postponedCount]
	st.postponedCount++
	c.histogram, c.sum, c.bucket, c.add = &s.histogram, sum, bucket, add
	s.histogram.Prefetch(bucket)
	st.sums.prefetch(bucket)
}

// settle makes the postponed changes. It must be called before a histogram or a sum is read or cleared.
func (st *state) settle() {
	for _, h := range st.halves() {
		h.settle()
	}
	changes := st.postponed[:st.postponedCount]
	st.postponedCount = 0
	for i := range changes {
		c := &changes[i]
		c.probe.Cell(c.histogram, st.histograms, c.bucket)
	}
	for i := range changes {
		c := &changes[i]
		c.probe.Number(st.histograms)
		st.sums.add(c.bucket, c.sum)
	}
	for i := range changes {
		if c := &changes[i]; c.add {
			c.probe.Add(c.histogram, st.histograms, c.bucket)
		} else {
			c.probe.Remove(c.histogram, st.histograms, c.bucket)
		}
	}
}
