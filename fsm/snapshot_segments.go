package fsm

import (
	"encoding/binary"
	"slices"
)

// histogramBytesPerFrame cuts a histogram that no frame could hold.
const histogramBytesPerFrame = 1 << 20

// heldSegment is a segment at a snapshot's index. Without members, it stands for a number that is free.
type heldSegment struct {
	number   uint32
	stored   int64
	seed     uint64
	extended bool // the seed is written
	title    string
}

func (s heldSegment) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(s.number))
	b = binary.AppendUvarint(b, uint64(s.stored))
	if s.extended {
		b = binary.LittleEndian.AppendUint64(b, s.seed)
	}
	return append(b, s.title...)
}

// heldHistograms are the histograms at a snapshot's index. Copying all at once would hold up writes, so each is copied
// when the snapshot gets to it, or when it is about to change. That takes the machine's lock, at least shared.
type heldHistograms struct {
	state  *state
	unread []*segment // by number; nil: it is copied, or has none
	copies [][]byte
}

// holdHistograms is called with the lock held exclusively.
func (st *state) holdHistograms() *heldHistograms {
	h := &heldHistograms{st, slices.Clone(st.numbered), make([][]byte, len(st.numbered))}
	st.held = append(st.held, h)
	return h
}

func (h *heldHistograms) copy(number uint32) {
	if int(number) < len(h.unread) && h.unread[number] != nil {
		h.copies[number], h.unread[number] = h.unread[number].histogram.Store(h.state.histograms, nil), nil
	}
}

// beforeChange is called before a segment's histogram changes.
func (st *state) beforeChange(s *segment) {
	for _, h := range st.held {
		h.copy(s.number)
	}
}

// writeSegments writes each segment, after its histogram if the snapshot has histograms.
func (s *snapshot) writeSegments(f *frameWriter) error {
	for _, seg := range s.segments {
		for part := range slices.Chunk(s.takeHistogram(seg.number), histogramBytesPerFrame) {
			if err := f.frame(frameHistogram, part); err != nil {
				return err
			}
		}
		if err := f.frame(frameSegment, seg.append(nil)); err != nil {
			return err
		}
	}
	return nil
}

func (s *snapshot) takeHistogram(number uint32) (stored []byte) {
	if h := s.histograms; h != nil {
		s.machine.mu.RLock()
		defer s.machine.mu.RUnlock()
		h.copy(number)
		stored, h.copies[number] = h.copies[number], nil
	}
	return stored
}

// releaseHistograms gives up the histograms that the snapshot has not written yet.
func (s *snapshot) releaseHistograms() {
	if h := s.histograms; h != nil {
		s.machine.mu.Lock()
		defer s.machine.mu.Unlock()
		h.state.held, s.histograms = slices.DeleteFunc(h.state.held, func(other *heldHistograms) bool { return other == h }), nil
	}
}
