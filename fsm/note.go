package fsm

import (
	"encoding/binary"
	"slices"
)

// noteBytesMax bounds the note of a tick.
const noteBytesMax = 4 << 20

// AppendNote appends to dst a log entry that attaches a note to the tick that was scheduled for the instant at. A note is
// bytes that the machine does not interpret, such as the counts of saved audiences, and is kept for as long as the tick's
// [HistoryPoint]. The entry changes nothing if the tick has a note already, or is not in the history. After a split, the notes
// stay with the parent shard.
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
