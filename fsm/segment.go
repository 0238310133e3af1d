package fsm

import (
	"headcount/fsm/internal/histogram"
	"headcount/fsm/internal/table"
)

// segment is a named set of users of this shard.
type segment struct {
	title     string
	seed      uint64 // for the digest, see seedFor
	table     table.Table
	histogram histogram.Histogram // of the memberships above the watermark

	stored int64 // memberships in buckets above the watermark
	live   int64 // memberships in buckets above the read watermark: the count to read

	reclaiming bool // is in the queue of [state.reclaim]
}

// hold records a membership of s that was not stored. The probe is where its key is
// nevertheless, if it is drained. It fails only if the key is no hash.
func (st *state) hold(s *segment, u *upcoming) bool {
	if u.probe.Held() {
		if !s.table.Move(st.tables, &u.probe, u.bucket, st.watermark) {
			return false
		}
	} else if !s.table.Insert(st.tables, &u.probe, u.key, u.bucket, st.watermark) {
		return false
	}
	st.count(s, u.key, u.bucket, 1, &u.to)
	return true
}

// fill records memberships of s that were not stored. It fails only if their keys are no hashes.
func (st *state) fill(s *segment, members []table.Membership) bool {
	if !s.table.Fill(st.tables, members, st.watermark) {
		return false
	}
	for _, x := range members {
		st.count(s, x.Key, x.Bucket, 1, &histogram.Probe{})
	}
	return true
}

// move records that a stored membership of s now ends in another bucket.
func (st *state) move(s *segment, u *upcoming, stored uint32) {
	st.count(s, u.key, stored, -1, &u.from)
	if !s.table.Move(st.tables, &u.probe, u.bucket, st.watermark) {
		panic("fsm: a table has no place for a key")
	}
	st.count(s, u.key, u.bucket, 1, &u.to)
}

// end forgets a stored membership, and its segment if that was the last one.
func (st *state) end(s *segment, probe *table.Probe, k table.Key, bucket uint32, from *histogram.Probe) {
	s.table.Remove(st.tables, probe)
	st.count(s, k, bucket, -1, from)
	if s.stored == 0 {
		st.dropSegment(s)
	}
}

// count adds a membership to everything that is counted, or takes it away. The bucket may
// have been probed.
func (st *state) count(s *segment, k table.Key, bucket uint32, n int64, at *histogram.Probe) {
	st.written.add(k)
	if n > 0 {
		at.Add(&s.histogram, st.histograms, bucket)
	} else {
		at.Remove(&s.histogram, st.histograms, bucket)
	}
	sum := membershipDigest(s.seed, k, bucket) * uint64(n)
	st.sums.add(bucket, sum)
	st.memberSum += sum
	st.members += n
	s.stored += n
	if bucket > st.readWatermark {
		s.live += n
	}
}

// segmentFor finds the segment with this title, or makes it. It returns nil when
// one more would exceed the limit.
func (st *state) segmentFor(title []byte) *segment {
	if s, ok := st.segments[string(title)]; ok {
		return s
	}
	if uint64(len(st.segments)) >= st.settings.SegmentsMax {
		return nil
	}
	return st.addSegment(string(title), st.seedFor(string(title)))
}

func (st *state) addSegment(title string, seed uint64) *segment {
	s := st.newSegment(title, seed)
	st.segments[title] = s
	st.countSeed(s, 1)
	return s
}

func (st *state) newSegment(title string, seed uint64) *segment {
	s := &segment{title: title, seed: seed}
	if n := len(st.freeNumbers); n > 0 {
		s.table.Owner, st.freeNumbers = st.freeNumbers[n-1], st.freeNumbers[:n-1]
		st.numbered[s.table.Owner] = s
	} else {
		s.table.Owner = uint32(len(st.numbered))
		st.numbered = append(st.numbered, s)
	}
	return s
}

// dropSegment forgets a segment. Its number goes to another when its leaves are freed.
func (st *state) dropSegment(s *segment) {
	if s == st.suppressed {
		st.suppressed = nil
	} else {
		delete(st.segments, s.title)
		st.countSeed(s, -1)
	}
	s.histogram.Clear(st.histograms)
	st.numbered[s.table.Owner] = nil
	d := dropped{table: s.table, seed: s.seed, emptied: s.stored > 0}
	if d.table.Small() {
		// One entry may end more of these than reclaim frees after it.
		st.freeLeaf(&d, 0)
	} else {
		st.reclaims.dropped = append(st.reclaims.dropped, d)
	}
	s.table = table.Table{}
}
