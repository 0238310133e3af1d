package api

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"headcount/api/fastpath"
	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
	"headcount/internal/listing"
)

// listingLimitDefault is how many segments a page has where the client does not say.
const listingLimitDefault = 50

const (
	reasonListingLimit   = "limit must be a whole number from 1 to 1000: read further pages with offset, or all matches with format=csv"
	reasonListingFigures = "sorting by change or expiring takes the figures: leave out figures=false"
)

// getSegments answers with a page of the list of segments, or with all of it as CSV.
func (x *exchange) getSegments() {
	if !x.offered(x.server.lister) {
		return
	}
	q, reason := x.asked.listing(x.who.Prefix)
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
	case x.asked.csv:
		x.reply(fasthttp.StatusOK, encode.CSV(page))
		x.ctx.SetContentType("text/csv; charset=utf-8")
		x.ctx.Response.Header.Set(fasthttp.HeaderContentDisposition, `attachment; filename="segments.csv"`)
	default:
		x.scratch = encode.Page(x.scratch[:0], page, q.Prefix)
		x.replyScratch(200)
	}
}

// listing fills in what was left out, and refuses what does not go together.
func (a *asked) listing(prefix string) (q listing.Query, reason string) {
	q = listing.Query{Prefix: prefix, Search: a.search, Offset: a.offset, Limit: cmp.Or(a.limit, listingLimitDefault), Detail: listing.Trends}
	if q.Order, _ = listing.Natural(cmp.Or(a.sort, listing.ByUsers)); a.given&queryOrder != 0 {
		q.Order.Descending = a.descending
	}
	if a.csv {
		q.Limit, q.Detail = cmp.Or(a.limit, listingAll), listing.Figures
	} else if q.Limit > listing.TrendRowsMax {
		return q, reasonListingLimit
	}
	if a.given&queryFigures != 0 && !a.figures {
		if q.Detail = listing.Counts; q.Order.Key.IsFigure() {
			return q, reasonListingFigures
		}
	}
	return q, ""
}
