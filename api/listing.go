package api

import (
	"github.com/valyala/fasthttp"

	"headcount/api/fastpath"
	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
)

// getSegments answers with a page of the list of segments, or with all of it as CSV.
func (x *exchange) getSegments() {
	if !x.offered(x.server.lister) {
		return
	}
	q, reason := x.asked.Listing(x.who.Prefix)
	if reason != "" {
		x.problem(problem.BadRequest, reason)
		return
	}
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	page, err := x.server.lister.ListSegments(ctx, x.read, q)
	switch {
	case err != nil:
		x.failure(err, problem.Internal)
	case x.asked.CSV:
		x.reply(fasthttp.StatusOK, encode.CSV(page))
		x.ctx.SetContentType("text/csv; charset=utf-8")
		x.ctx.Response.Header.Set(fasthttp.HeaderContentDisposition, `attachment; filename="segments.csv"`)
	default:
		x.scratch = encode.Page(x.scratch[:0], page, q.Prefix)
		x.replyScratch(200)
	}
}
