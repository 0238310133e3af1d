package decode

import (
	"bytes"

	"headcount/internal/record"
)

// Framer cuts a bulk body into records. How the body arrives, in one piece or byte
// by byte, never changes what it finds.
type Framer interface {
	// Next finds the next record in the window's unread part and steps over it.
	// The record aliases the window. The fault is of the body, not of the record.
	Next(w *Window) (record []byte, found Frame, f Fault)
}

// Frame is what a framer found.
type Frame uint8

// What a framer can find.
const (
	FrameRecord Frame = iota + 1 // a record
	FrameLong                    // a record over the bound, stepped over
	FrameShort                   // no whole record: fill the window and ask again
	FrameEnd                     // nothing: the body is over
	FrameBroken                  // a fault after which no record can be found
)

// ReasonRecordLong is why a record of more than [record.BytesMax] is refused.
const ReasonRecordLong = "the record is longer than 1 MiB: shorten it, or keep the line ends between records (with curl, use --data-binary)"

// Lines frames NDJSON: one record a line, blank lines skipped. The last line needs
// no newline. A carriage return is whitespace of JSON.
type Lines struct {
	skipping bool // inside a line over the bound, already reported
	searched int  // bytes of the unread part that have no newline
}

// Next implements [Framer].
func (l *Lines) Next(w *Window) ([]byte, Frame, Fault) {
	for {
		line := w.unread()
		length := bytes.IndexByte(line[l.searched:], '\n')
		whole := length >= 0
		if whole {
			line = line[:l.searched+length]
		}
		l.searched = 0
		switch {
		case l.skipping:
			w.start += len(line)
			if !whole {
				return nil, w.starved(), Fault{}
			}
			l.skipping = false
			w.start++
			continue
		case len(line) > record.BytesMax:
			// Its newline, seen or not, is left to the skipping.
			l.skipping = true
			w.start += len(line)
			return nil, FrameLong, Fault{}
		case !whole && !w.ended():
			l.searched = len(line)
			return nil, FrameShort, Fault{}
		}
		w.start += len(line)
		if whole {
			w.start++
		}
		if len(bytes.TrimLeft(line, " \t\r\n")) > 0 {
			return line, FrameRecord, Fault{}
		}
		if !whole {
			return nil, FrameEnd, Fault{}
		}
	}
}

// Whole frames a body that is one record.
type Whole struct{ taken bool }

// Next implements [Framer].
func (o *Whole) Next(w *Window) ([]byte, Frame, Fault) {
	switch text := w.unread(); {
	case o.taken:
		return nil, FrameEnd, Fault{}
	case len(text) > record.BytesMax:
		return nil, FrameBroken, Fault{reason: ReasonRecordLong}
	case !w.ended():
		return nil, FrameShort, Fault{}
	default:
		o.taken, w.start = true, w.end
		return text, FrameRecord, Fault{}
	}
}

// starved returns a framer's result when the window is empty between two records.
func (w *Window) starved() Frame {
	if w.ended() {
		return FrameEnd
	}
	return FrameShort
}
