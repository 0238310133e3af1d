package fsm

import (
	"bytes"

	"headcount/internal/draft"
)

// A record about a whole segment takes no time in proportion to its memberships. They stay where they
// are: a segment that replaces another takes its title, and of one that is emptied only the counts go
// at once.
//
// The sweep removes its memberships from the table, as it does drained ones. What cannot be subtracted
// without visiting them is their digests: they stay in memberSum and in sums, on every replica, until
// their buckets are drained. A snapshot must tell this remainder, by bucket, as its memberships do not
// give it. It is in emptied for those that this replica has swept, and [snapshot.isGarbage] adds the
// others.

// IsReplacement reports whether the batch replaces a segment. A full outbox does not refuse it: other
// shards may have applied it, and readers wait until all have.
func (b Batch) IsReplacement() bool { return len(b.Records) > 0 && Op(b.Records[0]) == OpReplace }

// empty ends every membership of a segment.
func (st *state) empty(title []byte) Status {
	s := st.segments[string(title)]
	if s == nil {
		return Absent
	}
	st.settle()
	counted := s.stored > s.histogram.Sum(st.histograms, st.watermark, st.current)
	st.emptySegment(s)
	if !counted {
		return Absent
	}
	return Emptied
}

func (st *state) emptySegment(s *segment) {
	for h, twin := range st.twinsOf(s) {
		h.emptyTwin(twin)
	}
	st.members -= s.stored
	st.dropSegment(s)
}

// replace gives a segment the memberships of another, unless it is a repetition.
func (st *state) replace(r *Record) (isNews bool) {
	if r.Number <= st.replaced {
		return false
	}
	st.replaced = r.Number
	if id := draft.UploadOf(string(r.With)); id != 0 {
		return st.replaceTarget(id, r.Segment)
	}
	st.outdate(r.Segment, allUploads)
	st.outdate(r.With, allUploads)
	return st.takePlace(r.Segment, r.With)
}

// takePlace empties a segment and gives its title to another, unless the two are the same.
func (st *state) takePlace(title, with []byte) (differ bool) {
	if bytes.Equal(with, title) {
		return false
	}
	if s := st.segments[string(title)]; s != nil {
		st.emptySegment(s)
	}
	if s := st.segments[string(with)]; s != nil {
		st.rename(s, string(title))
	}
	return true
}

func (st *state) rename(s *segment, title string) {
	for h, twin := range st.twinsOf(s) {
		h.rename(twin, title)
	}
	st.unname(s)
	st.name(s, title)
}

// seedFor returns the seed of a new segment, which goes into the digests of its memberships: the hash
// of its title, unless a segment that was made under this title has another one now.
func (st *state) seedFor(title string) uint64 {
	seed := titleDigest(title)
	for st.strangers[seed] > 0 {
		seed = mix(seed + 1)
	}
	return seed
}

// countSeed adds a segment to the strangers (n = 1) or removes it (n = -1). It does nothing for a segment whose seed is the
// hash of its title.
func (st *state) countSeed(s *segment, n int) {
	own := titleDigest(s.title)
	if s.seed == own {
		return
	}
	st.seedSum += mixAll(own, s.seed) * uint64(n)
	if st.strangers == nil {
		st.strangers = make(map[uint64]int)
	}
	if st.strangers[s.seed] += n; st.strangers[s.seed] == 0 {
		delete(st.strangers, s.seed)
	}
}
