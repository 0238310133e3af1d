package decode

import "headcount/internal/record"

// Array frames a JSON array: its elements are the records. It checks that each is
// well-formed JSON, because nothing else tells where it ends; what it holds is for
// [Change] to judge.
type Array struct {
	place place
	tried int // bytes in which the next element did not end
}

// place is where in the array the framer stands.
type place uint8

const (
	beforeArray   place = iota
	beforeFirst         // after the opening bracket
	beforeElement       // after a comma
	afterElement        //
	afterArray          // after the closing bracket
)

// arrayDepthMax bounds the nesting inside an element.
const arrayDepthMax = 16

// The faults that end the reading of an array.
const (
	reasonArrayOpen  = "the body is not a JSON array"
	reasonArrayEnds  = "the body ends inside the array: close it with a bracket"
	reasonArrayComma = "a comma or a closing bracket must follow the element"
	reasonArrayAfter = "there are bytes after the array: remove them"
	reasonValue      = "the JSON is malformed: a value is expected here"
	reasonLiteral    = "the JSON is malformed: text needs double quotes, except for true, false and null"
	reasonNumber     = "the JSON is malformed: the number is not valid"
	reasonDeep       = "the element is nested deeper than 16 levels"
)

// Next implements [Framer].
func (a *Array) Next(w *Window) ([]byte, Frame, Fault) {
	for {
		for w.start < w.end && isSpace(w.buf[w.start]) {
			w.start++
		}
		if w.start == w.end {
			return a.starved(w)
		}
		b := w.buf[w.start]
		switch {
		case a.place == beforeArray && b == '[':
			a.place = beforeFirst
		case a.place == beforeFirst && b == ']', a.place == afterElement && b == ']':
			a.place = afterArray
		case a.place == afterElement && b == ',':
			a.place = beforeElement
		case a.place == beforeFirst, a.place == beforeElement:
			return a.element(w)
		default:
			return nil, FrameBroken, Fault{reason: a.unexpected(), at: w.offset()}
		}
		w.start++
	}
}

// starved returns the result of Next when only whitespace is unread.
func (a *Array) starved(w *Window) ([]byte, Frame, Fault) {
	if w.ended() && a.place != afterArray {
		return nil, FrameBroken, Fault{reason: reasonArrayEnds, at: w.offset()}
	}
	return nil, w.starved(), Fault{}
}

// unexpected says what is wrong with a byte that fits no rule of its place.
func (a *Array) unexpected() string {
	switch a.place {
	case beforeArray:
		return reasonArrayOpen
	case afterArray:
		return reasonArrayAfter
	default:
		return reasonArrayComma
	}
}

// element finds the end of the element at the front of the window.
func (a *Array) element(w *Window) ([]byte, Frame, Fault) {
	// One byte beyond the bound, so that a longer element is known as such.
	data := w.unread()
	data = data[:min(len(data), record.BytesMax+1)]
	// Waiting for twice as much keeps the time linear for an element that arrives in many pieces.
	if len(data) < 2*a.tried && len(data) <= record.BytesMax && w.Err == nil {
		return nil, FrameShort, Fault{}
	}
	s := scanner{data: data}
	s.skipValue(arrayDepthMax)
	cut := s.failed() && s.fault.at == len(data)
	switch {
	case cut && len(data) > record.BytesMax, !s.failed() && s.at > record.BytesMax:
		return nil, FrameBroken, Fault{reason: ReasonRecordLong, at: w.offset()}
	case cut && w.ended():
		return nil, FrameBroken, Fault{reason: reasonArrayEnds, at: w.offset() + len(data)}
	case cut:
		a.tried = len(data)
		return nil, FrameShort, Fault{}
	case s.failed():
		s.fault.at += w.offset()
		return nil, FrameBroken, s.fault
	}
	w.start += s.at
	a.place, a.tried = afterElement, 0
	return data[:s.at], FrameRecord, Fault{}
}
