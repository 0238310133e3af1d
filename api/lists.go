package api

import (
	"bytes"

	"headcount/fsm"
)

const keyWith = "with"

// deleteSegment ends every membership of a segment.
func (x *exchange) deleteSegment() {
	title, ok := x.title(0)
	if !ok {
		return
	}
	x.subject = string(title)
	status, reached, err := x.server.service.Empty(title)
	x.setVersion(reached)
	x.replyWritten(status, err)
}

// postReplace has another segment take the place of this one.
func (x *exchange) postReplace() {
	title, ok := x.title(0)
	if !ok || !x.openBody(x.server.options.BodyBytesMax) || !x.readText() {
		return
	}
	switch with, f := decodeReplacement(x.text); {
	case f.found():
		x.problem(problemBadRequest, f.text())
	case isDots(title):
		x.problem(problemBadRequest, "the segment in the path "+reasonNameDots)
	case bytes.Equal(with, title):
		x.problem(problemBadRequest, "with is the segment itself: write the new list under another title first")
	case x.covers(with):
		x.subject = string(title)
		reached, err := x.server.service.Replace(title, with)
		x.setVersion(reached)
		x.replyWritten(fsm.Replaced, err)
	}
}

func decodeReplacement(data []byte) (with []byte, f fault) {
	s := scanner{data: data}
	s.object(func(key []byte) {
		if string(key) != keyWith {
			s.fail("", "there is an unknown key: the only key is with, written exactly so")
		}
		s.once(keyWith, with != nil)
		with = s.name(keyWith)
	})
	if with == nil {
		s.fail(keyWith, reasonMissing)
	}
	return with, s.fault
}
