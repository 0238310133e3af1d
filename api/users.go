package api

import (
	"bytes"
	"io"
	"time"

	"headcount/api/internal/body"
	"headcount/api/internal/consistency"
	"headcount/api/internal/decode"
	"headcount/api/internal/encode"
	"headcount/api/internal/permit"
	"headcount/api/internal/problem"
	"headcount/api/internal/rejected"
	"headcount/fsm"
	"headcount/internal/access"
	"headcount/internal/record"
)

// headerVersion is in the form that fasthttp keeps header names in.
var headerVersion = []byte("Headcount-Version")

// headerExact asks that the expiries which records state are not rounded.
const headerExact = "Headcount-Exact"

// postUsers puts one membership, or many.
func (x *exchange) postUsers() {
	if x.who.MayRemove() {
		x.grant.role = access.Write // the role add would not do for the rest of the body
	}
	if !x.readExact() || !x.readTaken() || !x.mayUpload() || !x.openBody(x.server.options.BulkBodyBytesMax) {
		return
	}
	first, err := x.firstByte()
	switch {
	case err != nil:
		x.problem(body.Problem(err))
	case first == '[':
		x.postMany(func() decode.Framer { return &decode.Array{} })
	case body.IsNDJSON(x.ctx.Request.Header.ContentType()):
		x.postMany(func() decode.Framer { return &decode.Lines{} })
	case x.asked.Upload != 0:
		x.postMany(func() decode.Framer { return &decode.Whole{} })
	default:
		x.postOne()
	}
}

// readExact reads [headerExact], or refuses the request.
func (x *exchange) readExact() bool {
	value := string(x.ctx.Request.Header.Peek(headerExact))
	if value != "" && value != "true" && value != "false" {
		x.problem(problem.BadRequest, headerExact+" must be true or false")
		return false
	}
	x.exact = value == "true"
	return true
}

// expiries returns the bounds of an expiry now, for this request.
func (x *exchange) expiries() record.Bounds {
	bounds := x.server.expiries()
	bounds.Step.KeepStated = x.exact
	return bounds
}

// firstByte reads until the first byte of the body that is no space, and returns it:
// 0 for a body without one. What it read is in x.text.
func (x *exchange) firstByte() (byte, error) {
	for {
		var err error
		x.text, err = x.body.ReadSome(x.text)
		if err != nil && err != io.EOF { // a broken chunk may come with bytes
			return 0, err
		}
		if rest := bytes.TrimLeft(x.text, " \t\r\n"); len(rest) > 0 {
			return rest[0], nil
		}
		switch {
		case err == io.EOF:
			return 0, nil
		case len(x.text) > x.server.options.BodyBytesMax:
			return 0, body.TooLarge(x.server.options.BodyBytesMax)
		}
	}
}

// postOne puts one membership. It is the hot path: it allocates nothing.
//
// An object with a list of segments is a bulk request, and has the larger limits of bulk requests. Its list must begin within the
// limit for a single record.
func (x *exchange) postOne() {
	limit := x.server.options.BodyBytesMax
	var err error
	for err == nil && len(x.text) <= limit && x.body.More() {
		x.text, err = x.body.ReadSome(x.text)
	}
	switch {
	case err != nil && err != io.EOF:
		x.problem(body.Problem(err))
		return
	case decode.BeginsList(x.text[:min(len(x.text), limit)]):
		x.postMany(func() decode.Framer { return &decode.Whole{} })
		return
	case len(x.text) > limit:
		x.problem(body.Problem(body.TooLarge(limit)))
		return
	}
	x.server.rejected.Read.Add(1)
	change, f := decode.Change(x.text, x.expiries(), x.server.order(x.asked.OrderBy))
	if !x.faultless(f) {
		x.countRejected(f.Cause())
		return
	}
	if reason := permit.Write(x.who, change.Op, change.Segment); reason != "" {
		x.problem(problem.Forbidden, reason)
		x.countRejected(rejected.Forbidden)
		return
	}
	if change.Op.IsPut() && !x.mayCreate(change.Segment) {
		if x.ctx.Response.StatusCode() == problem.BadRequest.Status {
			x.countRejected(rejected.Segment)
		}
		return
	}
	change.NoteTaken(x.taken)
	if x.isTimely() {
		x.write(change)
	}
}

// countRejected counts the one record of a request as rejected.
func (x *exchange) countRejected(cause rejected.Cause) {
	var causes rejected.Counts
	causes[cause] = 1
	x.server.rejected.Add(causes, x.who.Name)
}

// write has the service do the write, and answers.
func (x *exchange) write(r fsm.Record) {
	status, at, err := x.server.service.Write(r)
	x.server.written.One(status, err)
	if at.Index > 0 {
		x.scratch = consistency.AppendPart(x.scratch[:0], at)
		x.ctx.Response.Header.SetCanonical(headerVersion, x.scratch)
	}
	x.replyWritten(status, err)
}

// setVersion tells how far a write to several shards reached.
func (x *exchange) setVersion(reached consistency.Token) {
	if len(reached) > 0 {
		x.scratch = reached.Append(x.scratch[:0])
		x.ctx.Response.Header.SetCanonical(headerVersion, x.scratch)
	}
}

func (x *exchange) replyWritten(status fsm.Status, err error) {
	if err == nil && encode.IsDone(status) {
		reply := encode.WriteReplies[status]
		x.reply(reply.Status, reply.Body)
		return
	}
	kind, detail, retryAfter := x.server.writeProblem(status, err, x.who.Name)
	x.problemWith(kind, detail, retryAfter, nil)
}

// writeProblem returns the problem of a write that was not done, or whose outcome is unknown.
func (s *Server) writeProblem(status fsm.Status, err error, token string) (kind problem.Kind, detail string, retryAfter time.Duration) {
	switch {
	case err != nil:
		return s.problemOf(err, problem.Unknown, s.routes.write)
	case status == fsm.SegmentsFull:
		kind = problem.SegmentsFull
		s.rejected.Add(rejected.Counts{rejected.SegmentsFull: 1}, token)
	case status == fsm.SuppressionsFull:
		return problem.Refused, "the user was not erased, because the shard has reached its limit of suppressed users: add shards with headcount split", 0
	case status == fsm.OutOfRange: // not with a lifetime that the configuration allows
		kind = problem.NotApplied
	default:
		s.logger.Error("the service returned no outcome for a write", "outcome", status)
		kind = problem.Unknown
	}
	return kind, kind.Explain(""), 0
}

func (x *exchange) deleteMembership() {
	id, ok := x.name(0, "user ID")
	if !ok {
		return
	}
	segment, ok := x.title(1)
	if !ok {
		return
	}
	if reason := decode.CheckTitle(segment, true); reason != "" {
		x.problem(problem.BadRequest, "the segment in the path "+reason)
		return
	}
	x.write(fsm.Record{Op: fsm.OpDelete, ID: id, Segment: segment})
	if bytes.Equal(x.ctx.Response.Body(), encode.WriteReplies[fsm.Absent].Body) {
		x.warn(x.warningOf(string(segment)))
	}
}
