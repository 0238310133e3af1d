package fsm

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"headcount/fsm/internal/table"
)

// Versions 5 to 8 have no leaves. Their memberships come in runs: the number of a segment, how many members follow,
// and each with its whole key. This file writes them for as long as a cluster may have an older program, and
// older_read.go reads them.

const (
	frameMembers        = 'M' // runs
	frameChangedMembers = 'C' // runs of members that replace earlier ones; bucket 0 removes one

	runHeaderBytes = 4 + 2     // number of the segment, how many members
	memberBytes    = 8 + 2 + 4 // low and high bits of the key, bucket
)

// WriteOlderWhile makes the machine, and the machines split from it, write snapshots in the formats before version 9 for as
// long as needed returns true, so that older programs can read them. Call it before the machine is in use. needed must not
// call the machine.
func (m *Machine) WriteOlderWhile(needed func() bool) { m.older = needed }

// WritesOlder reports whether the next snapshot would have a format before version 9. Such a snapshot takes many times as
// long to load.
func (m *Machine) WritesOlder() bool { return m.older != nil && m.older() }

// olderSegments leaves out the free numbers. The largest come first, which lets the releases that had a table for each
// segment restore sooner.
func olderSegments(segments []heldSegment) []heldSegment {
	segments = slices.DeleteFunc(segments, func(s heldSegment) bool { return s.stored == 0 })
	slices.SortFunc(segments, func(a, b heldSegment) int {
		return cmp.Or(cmp.Compare(b.stored, a.stored), cmp.Compare(a.title, b.title))
	})
	return segments
}

// runWriter groups memberships by segment, with a counting sort.
type runWriter struct {
	ends     []int    // by the number of a segment; all 0 between calls
	segments []uint32 // the segments that have a run
	frame    []byte
}

// write writes frames of a kind. The memberships of a segment keep their order.
func (w *runWriter) write(f *frameWriter, kind byte, members []table.Membership) error {
	for some := range slices.Chunk(members, math.MaxUint16) { // what the header of a run can count
		if err := f.frame(kind, w.encode(some)); err != nil {
			return err
		}
	}
	return nil
}

// encode returns a run for each segment. The result is valid until the next call.
func (w *runWriter) encode(members []table.Membership) []byte {
	w.segments = w.segments[:0]
	for _, x := range members {
		if missing := int(x.Segment) + 1 - len(w.ends); missing > 0 {
			w.ends = append(w.ends, make([]int, missing)...)
		}
		if w.ends[x.Segment]++; w.ends[x.Segment] == 1 {
			w.segments = append(w.segments, x.Segment)
		}
	}
	size := len(w.segments)*runHeaderBytes + len(members)*memberBytes
	w.frame = slices.Grow(w.frame[:0], size)[:size]
	at := 0
	for _, number := range w.segments {
		count := w.ends[number]
		binary.LittleEndian.PutUint32(w.frame[at:], number)
		binary.LittleEndian.PutUint16(w.frame[at+4:], uint16(count))
		w.ends[number] = at + runHeaderBytes
		at += runHeaderBytes + count*memberBytes
	}
	for _, x := range members {
		to := w.frame[w.ends[x.Segment]:][:memberBytes]
		binary.LittleEndian.PutUint64(to, x.Key.Lo)
		binary.LittleEndian.PutUint16(to[8:], x.Key.Hi)
		binary.LittleEndian.PutUint32(to[10:], x.Bucket)
		w.ends[x.Segment] += memberBytes
	}
	for _, number := range w.segments {
		w.ends[number] = 0
	}
	return w.frame
}
