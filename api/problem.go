package api

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/api/internal/encode"
)

// problemKind is one kind of refusal: a URI that clients may compare, a title, and
// the HTTP status that goes with it.
type problemKind struct {
	name   string // completes urn:headcount:problem:
	title  string
	status int
	detail string // where nobody knows better
}

const problemURN = "urn:headcount:problem:"

// The kinds of problem.
var (
	problemBadRequest     = problemKind{"bad-request", "The request is malformed", 400, ""}
	problemUnauthorized   = problemKind{"unauthorized", "A valid token is needed", 401, ""}
	problemForbidden      = problemKind{"forbidden", "The sender may not do that", 403, ""}
	problemNotFound       = problemKind{"not-found", "There is no such thing", 404, ""}
	problemMethod         = problemKind{"method-not-allowed", "The path does not know the method", 405, ""}
	problemTimeout        = problemKind{"request-timeout", "The request did not arrive in time", 408, ""}
	problemRefused        = problemKind{"refused", "The cluster cannot do that now", 409, ""}
	problemTooLarge       = problemKind{"body-too-large", "The body is too large", 413, ""}
	problemMediaType      = problemKind{"unsupported-media-type", "The body is in an encoding that is not read here", 415, ""}
	problemSegmentsFull   = problemKind{"segments-full", "There are as many segments as may be", 422, reasonSegmentsFull}
	problemHeaderTooLarge = problemKind{"header-too-large", "The header is too large", 431, ""}
	problemInternal       = problemKind{"internal", "There is a bug in this node", 500, detailInternal}
	problemNotApplied     = problemKind{"not-applied", "Not applied", 503, detailNotApplied}
	problemOutboxFull     = problemKind{"outbox-full", "Not applied: PostgreSQL is too far behind", 503, detailOutboxFull}
	problemMemoryFull     = problemKind{"memory-full", "Not applied: the nodes have no memory for it", 503, ""}
	problemStale          = problemKind{"stale", "The node is not as fresh as asked", 503, ""}
	problemBusy           = problemKind{"busy", "Not done: the node has too much to do", 503, ""}
	problemUnknown        = problemKind{"outcome-unknown", "Outcome unknown", 504, detailUnknown}
	problemPartly         = problemKind{"partly-applied", "Applied in part", 504, ""}
)

// The details of problems that come without one.
const (
	detailNotApplied = "nothing of the request was applied: repeat it"
	detailUnknown    = "the request may have taken effect, or may yet: it is safe to repeat it"
	detailOutboxFull = "nothing of the request was applied, because PostgreSQL has not taken enough of what was before it: repeat it later"
	detailInternal   = "a write may have taken effect, and is safe to repeat; the node's log says more"
)

// retryAfterDefault is what a 503 asks for when nobody knows better.
const retryAfterDefault = time.Second

var (
	jsonType    = []byte("application/json")
	problemType = []byte("application/problem+json")
)

// reply answers with a ready-made JSON body, which nobody may change any more.
func (x *exchange) reply(status int, body []byte) {
	x.ctx.SetStatusCode(status)
	x.ctx.Response.Header.SetContentTypeBytes(jsonType)
	x.ctx.Response.SetBodyRaw(body)
}

// replyScratch answers with a body that was built in x.scratch.
func (x *exchange) replyScratch(status int) {
	x.ctx.SetStatusCode(status)
	x.ctx.Response.Header.SetContentTypeBytes(jsonType)
	x.scratch = append(x.scratch, '\n')
	x.ctx.Response.SetBody(x.scratch)
}

func (x *exchange) problem(kind problemKind, detail string) {
	x.problemWith(kind, detail, 0, nil)
}

// problemWith answers with a problem document. members are appended to it: each
// begins with a comma. retryAfter is 0 where the kind alone decides.
func (x *exchange) problemWith(kind problemKind, detail string, retryAfter time.Duration, members []byte) {
	writeProblem(x.ctx, kind, detail, retryAfter, members)
}

func writeProblem(ctx *fasthttp.RequestCtx, kind problemKind, detail string, retryAfter time.Duration, members []byte) {
	ctx.SetStatusCode(kind.status)
	ctx.Response.Header.SetContentTypeBytes(problemType)
	ctx.Response.SetBodyRaw(appendProblem(nil, kind, detail, members))
	if seconds := retrySeconds(kind, retryAfter); seconds > 0 {
		ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, strconv.FormatInt(seconds, 10))
	}
}

// appendProblem appends the document of a problem.
func appendProblem(dst []byte, kind problemKind, detail string, members []byte) []byte {
	dst = slices.Grow(dst, 256+len(detail)+len(members))
	dst = append(dst, `{"type":"`+problemURN...)
	dst = append(dst, kind.name...)
	dst = append(dst, `","title":"`...)
	dst = append(dst, kind.title...)
	dst = append(dst, `","status":`...)
	dst = strconv.AppendInt(dst, int64(kind.status), 10)
	dst = append(dst, `,"detail":`...)
	dst = encode.Text(dst, detail)
	dst = append(dst, members...)
	return append(dst, "}\n"...)
}

// retrySeconds is what Retry-After says, 0 for no such header.
func retrySeconds(kind problemKind, retryAfter time.Duration) int64 {
	if kind.status == fasthttp.StatusServiceUnavailable {
		retryAfter = max(retryAfter, retryAfterDefault)
	}
	return int64((retryAfter + time.Second - 1) / time.Second)
}

// explain returns the detail of a problem for which the service gave a reason, or none.
func (k problemKind) explain(why string) string {
	switch {
	case why == "":
		return cmp.Or(k.detail, k.title)
	case k == problemUnknown:
		return why + "; " + detailUnknown
	}
	return why
}
