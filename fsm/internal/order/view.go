package order

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
)

// View is a store as it was at one moment, for a snapshot. Until it has read a part, the part keeps for it what is
// overwritten. One goroutine uses it, beside whoever uses the store.
type View struct {
	header []byte
	parts  []*partView // not read yet
}

type partView struct {
	part        *part
	number, due uint32
	kept        *atomic.Int64   // see [Store.ViewBytes]
	before      map[uint64]slot // by hash: what has changed since; a free slot if there was nothing
}

// View opens a view, which must be closed.
func (s *Store) View() *View {
	v := new(View)
	v.header, _ = s.Digest()
	for number, p := range s.parts {
		if p != nil {
			pv := &partView{part: p, number: uint32(number), due: p.due, kept: s.kept, before: map[uint64]slot{}}
			v.parts = append(v.parts, pv)
			p.mu.Lock()
			p.views = append(p.views, pv)
			p.mu.Unlock()
		}
	}
	return v
}

// ViewBytes returns about how much memory the views of a store keep. The store may be nil.
func (s *Store) ViewBytes() int64 {
	const entryBytes = 56 // in a map
	if s == nil {
		return 0
	}
	return s.kept.Load() * entryBytes
}

// keep tells the views what a hash has had until now.
func (p *part) keep(hash uint64, old slot) {
	for _, v := range p.views {
		if _, kept := v.before[hash]; !kept {
			v.before[hash] = old
			v.kept.Add(1)
		}
	}
}

// Write calls frame with the header, and then with each part: its number and when it is swept, in four bytes each, and
// its slots. The bytes are valid during the call.
func (v *View) Write(frame func([]byte) error) error {
	err := frame(v.header)
	for b := []byte(nil); err == nil && len(v.parts) > 0; v.parts = v.parts[1:] {
		pv := v.parts[0]
		b = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(b[:0], pv.number), pv.due)
		pv.part.mu.Lock()
		b = pv.part.appendSlots(b, pv.before)
		pv.part.mu.Unlock()
		pv.close()
		err = frame(b)
	}
	return err
}

// Close ends the view.
func (v *View) Close() {
	for _, pv := range v.parts {
		pv.close()
	}
	v.parts = nil
}

func (v *partView) close() {
	p := v.part
	p.mu.Lock()
	defer p.mu.Unlock()
	v.kept.Add(-int64(len(v.before)))
	p.views, v.before = slices.DeleteFunc(p.views, func(other *partView) bool { return other == v }), nil
}

// appendSlots appends the values as they were before some changes.
func (p *part) appendSlots(b []byte, before map[uint64]slot) []byte {
	for i := range p.slots.All {
		if s := &p.slots.All[i]; !s.isFree() {
			if _, changed := before[s.hash()]; !changed {
				b = append(b, s[:]...)
			}
		}
	}
	for _, s := range before {
		if !s.isFree() {
			b = append(b, s[:]...)
		}
	}
	return b
}

var errFrame = errors.New("order values out of bounds, or twice")

// Load adds the next frame of [View.Write] to a store, which is nil before the first.
func Load(s *Store, frame []byte) (*Store, error) {
	if s == nil {
		s = New(0)
		if n, err := binary.Decode(frame, binary.LittleEndian, &s.header); err != nil || n != len(frame) || s.header.Next >= parts {
			return nil, errFrame
		}
		return s, nil
	}
	if len(frame)%slotBytes != 8 {
		return nil, errFrame
	}
	number := uint64(binary.LittleEndian.Uint32(frame))
	if number >= parts || s.parts[number] != nil {
		return nil, errFrame
	}
	s.adopt(number, loadPart(frame[8:], binary.LittleEndian.Uint32(frame[4:])))
	return s, nil
}
