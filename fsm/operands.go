package fsm

import (
	"encoding/binary"

	"headcount/fsm/internal/table"
	"headcount/internal/audience"
)

// segmentsOf returns, by operand, the segments that it stands for now.
func (st *state) segmentsOf(named *audience.Matcher) [][]*segment {
	segments := make([][]*segment, len(named.Operands))
	add := func(s *segment) {
		for operand := range named.Matching(s.title) {
			segments[operand] = append(segments[operand], s)
		}
	}
	if named.Operands.Has(audience.Category) {
		for _, s := range st.numbered {
			if s != nil && s.stage == inUse && !s.hidden {
				add(s)
			}
		}
		return segments
	}
	for _, title := range named.Operands.Names(audience.Segment) {
		if s := st.segments[title]; s != nil {
			add(s)
		}
	}
	return segments
}

// membersAfter counts the memberships of a segment that end after a bucket, which is not below the read watermark.
func (st *state) membersAfter(s *segment, bucket uint32) int64 {
	return s.live - s.histogram.Sum(st.histograms, st.readWatermark, bucket)
}

// sample is an operand of the kind [audience.Sample].
type sample struct {
	operand int
	table.Sample
}

func samplesOf(hashKey [16]byte, operands audience.Operands) (samples []sample) {
	for i, o := range operands {
		if o.Kind == audience.Sample {
			samples = append(samples, sample{i, keysOf(hashKey, o)})
		}
	}
	return samples
}

// keysOf returns the keys that are in a sample. Its seed is secret, so the samples that a user is in do not give the user's key
// away. The NUL keeps the seed apart from the key of every ID.
func keysOf(hashKey [16]byte, o audience.Operand) table.Sample {
	seed := table.KeyOf(binary.LittleEndian.Uint64(hashKey[:8]), binary.LittleEndian.Uint64(hashKey[8:]), []byte("\x00"+o.Name))
	return table.NewSample(seed.Lo, o.Share, audience.WholeShare)
}

// InSample reports whether a user is in a sample. That depends on nothing but the arguments.
func InSample(hashKey [16]byte, id []byte, o audience.Operand) bool {
	key, _ := HashUser(hashKey, id).key()
	return keysOf(hashKey, o).Has(key)
}
