package api

import (
	"bytes"

	"headcount/api/internal/decode"
	"headcount/api/internal/problem"
	"headcount/fsm"
	"headcount/internal/record"
)

// deleteSegment ends every membership of a segment.
func (x *exchange) deleteSegment() {
	title, ok := x.title(0)
	if !ok {
		return
	}
	x.subject = string(title)
	x.auditCount("users", title)
	before := x.warningOf(x.subject)
	status, reached, err := x.server.service.Empty(title)
	x.setVersion(reached)
	x.replyWritten(status, err)
	x.warn(before)
}

// postReplace replaces the segment in the path with another segment.
func (x *exchange) postReplace() {
	var other string
	title, ok := x.title(0)
	if ok && x.asked.Upload != 0 {
		x.replaceFromUpload(title)
		return
	}
	if !ok || !x.readFields(`the only key is "with"`, decode.Name("with", &other)) {
		return
	}
	switch with := []byte(other); {
	case record.CheckUse(title, false) != "":
		x.problem(problem.BadRequest, "the segment in the path "+record.ReasonNameDots)
	case bytes.Equal(with, title):
		x.problem(problem.BadRequest, `"with" names the segment that is to be replaced: write the new list under another title first`)
	case x.covers(with) && x.mayCreate(title) && x.isTimely():
		x.subject = string(title)
		x.auditCount("users", title)
		x.auditCount("newUsers", with)
		reached, err := x.server.service.Replace(title, with, x.ctx.Request.Header.Peek("Idempotency-Key"))
		x.setVersion(reached)
		x.replyWritten(fsm.Replaced, err)
	}
}
