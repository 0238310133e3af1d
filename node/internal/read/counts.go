package read

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"headcount/internal/audience"
	"headcount/node/internal/shards"
)

// countsMaxAge bounds how long a view is served while counts change: a view is
// never older than this and the time it takes to build one.
const countsMaxAge = 20 * time.Millisecond

// SegmentCount is one segment's count.
type SegmentCount struct {
	Title      string `json:"title"`
	UsersCount int64  `json:"usersCount"`
}

// CountsView is the counts of all segments, as they were together at one moment
// of each shard. It is immutable.
type CountsView struct {
	Segments []SegmentCount // largest first, ties by title
	Body     []byte         // the same as a JSON array, and a newline

	indexes []uint64 // by shard: the entries that the counts include
	changes uint64   // the sum of the change counters of machines and mirrors
	at      int64    // Unix seconds: the now that it was built for
	until   int64    // Unix seconds: the next bucket ends
	built   time.Time
}

// counts returns a view that includes at least some entries. It reuses the last view while that may still be served.
func (c *core) counts(least floor) (*CountsView, error) {
	asked := time.Now()
	if v := c.view.Load(); c.serves(v, least, asked) {
		return v, nil
	}
	if err := c.inFlux(least); err != nil {
		return nil, err
	}
	c.building.Lock()
	defer c.building.Unlock()
	if v := c.view.Load(); c.serves(v, least, asked) {
		return v, nil
	}
	v, err := c.build(least)
	if err == nil {
		c.view.Store(v)
	}
	return v, err
}

// serves reports whether a view may be served now, for a read that began at asked. The age is judged as of then, so that reads
// that have waited for one view share the next, however long it takes to build.
func (c *core) serves(v *CountsView, least floor, asked time.Time) bool {
	if v == nil {
		return false
	}
	if now := c.reader.Clock.Now(); now < v.at || now >= v.until { // < when the clock was set back
		return false
	}
	for shard, index := range least {
		if v.indexes[shard] < index {
			return false
		}
	}
	return c.changes() == v.changes || asked.Sub(v.built) < countsMaxAge
}

func (c *core) changes() (sum uint64) {
	for _, s := range c.Shards {
		sum += s.Mirror.Changes()
		if r := s.Replica.Load(); r != nil {
			sum += r.Machine.Changes()
		}
	}
	return sum
}

func (c *core) build(least floor) (*CountsView, error) {
	now, width := c.reader.Clock.Now(), c.Document.Birth.BucketSeconds
	v := &CountsView{
		changes: c.changes(), // before the counts: a change in between is seen next time
		at:      now,
		until:   (now/width + 1) * width,
		built:   time.Now(),
	}
	segments, indexes, err := c.adder.sum(c, least, now)
	if err != nil {
		return nil, err
	}
	v.indexes = indexes
	return v, v.fill(sortLargestFirst(segments))
}

// largestFirst lists counts, ties by title.
func largestFirst(sums map[string]int64) []SegmentCount {
	segments := make([]SegmentCount, 0, len(sums))
	for title, count := range sums {
		segments = append(segments, SegmentCount{title, count})
	}
	return sortLargestFirst(segments)
}

func sortLargestFirst(segments []SegmentCount) []SegmentCount {
	slices.SortFunc(segments, func(a, b SegmentCount) int {
		return cmp.Or(cmp.Compare(b.UsersCount, a.UsersCount), strings.Compare(a.Title, b.Title))
	})
	return segments
}

// fill gives the view its counts.
func (v *CountsView) fill(segments []SegmentCount) error {
	v.Segments = segments
	var body bytes.Buffer
	e := json.NewEncoder(&body)
	e.SetEscapeHTML(false)
	if err := e.Encode(v.Segments); err != nil {
		return fmt.Errorf("encoding the counts: %w", err)
	}
	v.Body = body.Bytes()
	return nil
}

// Counts returns a view of all counts, which is shared while they stay the same.
func (rd *Reader) Counts(r Freshness) (*CountsView, error) { return fresh(rd, r, (*core).counts) }

// ReadyCounts returns the last view, if that may still be served.
func (rd *Reader) ReadyCounts() (view *CountsView, ready bool) {
	if _, err := rd.Shards.Born(); err != nil || rd.Shards.Behind() != nil {
		return nil, false
	}
	c := rd.core()
	view = c.view.Load()
	return view, c.serves(view, nil, time.Now())
}

// Count adds up the counts of one segment.
func (rd *Reader) Count(r Freshness, title []byte) (int64, error) {
	return fresh(rd, r, func(c *core, least floor) (int64, error) { return c.count(least, title) })
}

// CountAtOnce is a local [Reader.Count] that fails instead of waiting for a split or a replacement.
func (rd *Reader) CountAtOnce(title []byte) (int64, error) {
	if _, err := rd.await(Freshness{}); err != nil {
		return 0, err
	}
	return rd.core().count(nil, title)
}

func (c *core) count(least floor, title []byte) (sum int64, err error) {
	now := c.reader.Clock.Now()
	err = c.coverCounts(least, func(of shards.Counted) {
		count, _ := of.Count(now, title)
		sum += count
	}, audience.Titled(string(title)))
	return sum, err
}

// unsortedCounts spares a list the sorting and encoding of a [CountsView], which under writes would serve it alone.
func (c *core) unsortedCounts(least floor) ([]SegmentCount, error) {
	if err := c.inFlux(least); err != nil {
		return nil, err
	}
	segments, _, err := c.adder.sum(c, least, c.reader.Clock.Now())
	return segments, err
}

// UnsortedCounts returns the counts that this node has now, and fails instead of waiting for any.
func (rd *Reader) UnsortedCounts() ([]SegmentCount, error) { return rd.core().unsortedCounts(nil) }
