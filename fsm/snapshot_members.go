package fsm

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"headcount/fsm/internal/table"
)

const (
	runHeaderBytes = 4 + 2     // number of the segment, how many members
	memberBytes    = 8 + 2 + 4 // low and high bits of the key, bucket

	// membersPerStep is about how many memberships are read while the machine's lock is held, shared.
	membersPerStep = 2 << 10
	// membersPerFrame is about how many a frame has.
	membersPerFrame = 8 << 10
)

// writeMembers writes the memberships of each view in the order of their keys, and within a frame by segment.
func (s *snapshot) writeMembers(f *frameWriter) error {
	var members []table.Membership
	var runs runWriter
	for _, v := range s.views {
		for more := true; more; {
			for members = members[:0]; more && len(members) < membersPerFrame; {
				members, more = s.readMembers(v, members)
			}
			if err := runs.write(f, frameMembers, members); err != nil {
				return err
			}
			if s.pace != nil {
				s.pace.yield(context.Background())
			}
		}
	}
	return nil
}

// readMembers appends the next memberships that belong in the snapshot.
func (s *snapshot) readMembers(v view, members []table.Membership) (_ []table.Membership, more bool) {
	begin := len(members)
	v.lock()
	for leaves := 0; !v.Done() && leaves+len(members)-begin < membersPerStep; leaves++ {
		members = v.Next().AppendTo(members)
	}
	more = !v.Done()
	v.unlock()
	kept := slices.DeleteFunc(members[begin:], func(x table.Membership) bool {
		if len(s.seeds) > 0 {
			if seed, emptied := s.seeds[x.Segment]; emptied {
				s.emptied.addDigest(seed, x, s.watermark)
				return true
			}
		}
		return x.Bucket <= s.watermark
	})
	return members[:begin+len(kept)], more
}

// runWriter groups memberships by segment, with a counting sort.
type runWriter struct {
	ends     []int    // by the number of a segment; all 0 between calls
	segments []uint32 // those that have a run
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
