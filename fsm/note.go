package fsm

import (
	"encoding/binary"
	"slices"
)

// noteBytesMax bounds the note of a tick.
const noteBytesMax = 4 << 20

// AppendNote appends the entry that gives the tick of a scheduled instant a note, which is kept for as long as its
// [HistoryPoint] is. The entry changes nothing if the tick has a note already, or is not kept. A split leaves the
// notes with the parent.
func AppendNote(dst []byte, at int64, note []byte) []byte {
	return append(binary.AppendUvarint(append(dst, commandVersion, kindNote), uint64(max(at, 0))), note...)
}

// note reads a tick's note, which extends to the end of the data.
func (d *decoder) note() []byte { return append([]byte(nil), d.bytes(len(d.data), noteBytesMax)...) }

func (st *state) keepNote(at int64, note []byte) {
	i := slices.IndexFunc(st.history, func(p keptPoint) bool { return p.At == at })
	if i < 0 || st.history[i].hasNote() {
		return
	}
	p := &st.history[i]
	st.historySum -= p.sum
	p.Note = note
	p.sum = p.digest()
	st.historySum += p.sum
}

func (p keptPoint) hasNote() bool { return len(p.Note) > 0 }
