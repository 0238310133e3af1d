package fsm

import (
	"encoding/binary"
	"slices"

	"headcount/fsm/internal/table"
)

const (
	runHeaderBytes = 4 + 2     // number of the segment, how many members
	memberBytes    = 8 + 2 + 4 // low and high bits of the key, bucket

	// membersPerStep is about how many memberships are read while the machine's lock is held, shared.
	membersPerStep = 2 << 10
	// membersPerFrame is about how many a frame has. With a step and a leaf more, a segment's count fits a run's header.
	membersPerFrame = 8 << 10
)

// writeMembers writes the memberships in the order of their keys, and within a frame by segment.
func (s *snapshot) writeMembers(f *frameWriter) error {
	var members []table.Membership
	runs := runWriter{ends: make([]int, s.numbers)}
	for more := true; more; {
		for members = members[:0]; more && len(members) < membersPerFrame; {
			members, more = s.readMembers(members)
		}
		if len(members) == 0 {
			break
		}
		if err := f.frame(frameMembers, runs.encode(members)); err != nil {
			return err
		}
	}
	return nil
}

// readMembers appends the next memberships that belong in the snapshot.
func (s *snapshot) readMembers(members []table.Membership) (_ []table.Membership, more bool) {
	begin := len(members)
	s.machine.mu.RLock()
	for leaves := 0; !s.view.Done() && leaves+len(members)-begin < membersPerStep; leaves++ {
		members = s.view.Next().AppendTo(members)
	}
	more = !s.view.Done()
	s.machine.mu.RUnlock()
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

// encode returns a run for each segment. The result is valid until the next call.
func (w *runWriter) encode(members []table.Membership) []byte {
	w.segments = w.segments[:0]
	for _, x := range members {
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
