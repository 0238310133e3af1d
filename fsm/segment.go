package fsm

import (
	"headcount/fsm/internal/histogram"
	"headcount/fsm/internal/table"
	"headcount/internal/draft"
)

// segment is a named set of users of this shard. Its memberships are in the table, under its number.
type segment struct {
	number uint32
	stage  stage
	hidden bool   // it has suppressions or tombstones, and no reader sees it
	seed   uint64 // for the digest, see seedFor

	stored int64 // memberships in buckets above the watermark
	live   int64 // memberships in buckets above the read watermark: the count to read

	histogram histogram.Histogram // of the memberships above the watermark
	index     segmentIndex
	title     string

	_ [16]byte // Go aligns objects of 128 bytes, so a write reads two cache lines of it and not three
}

// stage says how far a segment is on its way out of memory.
type stage uint8

const (
	inUse   stage = iota
	emptied       // gone, but the table has memberships of it that are not drained
	swept         // the same, and the present sweep removes them
	gone          // its number is free

	// In the half of a division, an emptied segment goes through these and back.
	discounting // a pass takes the digests of its memberships out of the sums
	discounted  // that is done
)

// hold records a membership of s that was not stored.
func (st *state) hold(s *segment, p *table.Place, bucket uint32) {
	if h := st.halfOf(p.Key); h != nil {
		h.hold(s, p, bucket)
	} else {
		mustHavePlace(st.table.Set(p, bucket))
	}
	st.enter(s, p.Key, bucket)
}

// enter counts in a membership that is new to the table.
func (st *state) enter(s *segment, k table.Key, bucket uint32) {
	s.index.add(st.hints, k)
	st.count(s, k, bucket, 1)
}

// move records that a stored membership of s now ends in another bucket.
func (st *state) move(s *segment, p *table.Place, bucket uint32) {
	st.count(s, p.Key, p.Bucket, -1)
	if h := st.halfOf(p.Key); h != nil {
		h.move(s, p, bucket)
	} else {
		mustHavePlace(st.table.Set(p, bucket))
	}
	st.count(s, p.Key, bucket, 1)
}

func mustHavePlace(found bool) {
	if !found {
		panic("fsm: the table has no place for a key")
	}
}

// end counts out a stored membership that leaves the table, and drops its segment if that was the last one.
func (st *state) end(s *segment, x table.Membership) {
	if h := st.halfOf(x.Key); h != nil {
		h.end(s, x)
	}
	if st.count(s, x.Key, x.Bucket, -1); s.stored == 0 {
		st.dropSegment(s)
	}
}

// count adds a membership to everything that is counted, or takes it away. What is kept by bucket has it
// after settle.
func (st *state) count(s *segment, k table.Key, bucket uint32, n int64) {
	sum := membershipDigest(s.seed, k, bucket) * uint64(n)
	st.beforeChange(s)
	st.postpone(s, bucket, n > 0, sum)
	st.memberSum += sum
	st.members += n
	s.stored += n
	if bucket > st.readWatermark {
		st.addLive(s, n)
	}
}

// segmentOf returns the segment in whose count a membership of the table is, if it ends after a bucket that is not
// below the watermark. It returns nil for any other, and for one of a hidden segment.
func (st *state) segmentOf(x table.Membership, after uint32) *segment {
	if x.Bucket <= after {
		return nil
	}
	if s := st.numbered[x.Segment]; s.stage == inUse && !s.hidden {
		return s
	}
	return nil
}

// segmentFor finds the segment with this title, or makes it. It returns nil when
// one more would exceed the limit, which does not hold for a draft.
func (st *state) segmentFor(title []byte, isDraft bool) *segment {
	if s, ok := st.segments[string(title)]; ok {
		return s
	}
	if !isDraft && !st.isWithinLimit(title) {
		return nil
	}
	s := st.newSegment(st.seedFor(string(title)))
	st.name(s, string(title))
	return s
}

// isWithinLimit reports whether a segment exists, or would be within the limit. The drafts of uploads do not count.
func (st *state) isWithinLimit(title []byte) bool {
	return uint64(len(st.segments)-len(st.drafts)) < st.settings.SegmentsMax || st.segments[string(title)] != nil
}

// name gives a segment its title. The segment with the empty title holds the suppressed users.
func (st *state) name(s *segment, title string) {
	s.title, s.hidden = title, title == "" || isOfTombstones(title)
	switch {
	case title == "":
		st.suppressed = s
	case s.hidden:
		st.tombstones[tombstones(title)] = s
	default:
		st.segments[title] = s
		if draft.UploadOf(title) != 0 {
			st.drafts[title] = true
		}
		st.retitle(s)
		st.countSeed(s, 1)
	}
}

// unname undoes name.
func (st *state) unname(s *segment) {
	switch {
	case s == st.suppressed:
		st.suppressed = nil
	case s.hidden:
		delete(st.tombstones, tombstones(s.title))
	default:
		delete(st.segments, s.title)
		delete(st.drafts, s.title)
		st.retitle(s)
		st.countSeed(s, -1)
	}
}

func (st *state) newSegment(seed uint64) *segment {
	s := &segment{seed: seed}
	if n := len(st.freeNumbers); n > 0 {
		s.number, st.freeNumbers = st.freeNumbers[n-1], st.freeNumbers[:n-1]
		st.numbered[s.number] = s
	} else {
		s.number = uint32(len(st.numbered))
		st.numbered = append(st.numbered, s)
	}
	return s
}

// dropSegment forgets a segment. Its number can go to another as soon as the table has only drained memberships
// under it, which are absent whatever their segment.
func (st *state) dropSegment(s *segment) {
	st.unname(s)
	st.settle()
	st.beforeChange(s)
	s.histogram.Clear(st.histograms)
	s.index.abandon(st.hints)
	if s.stored == 0 {
		st.freeNumber(s)
	} else {
		s.stage = emptied
		st.sweep.want()
	}
}

func (st *state) freeNumber(s *segment) {
	s.stage, st.numbered[s.number] = gone, nil
	st.freeNumbers = append(st.freeNumbers, s.number)
}
