package api

import (
	"cmp"
	"strconv"

	"headcount/api/fastpath"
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
		x.problem(problemBadRequest, reason)
		return
	}
	ctx, stop := fastpath.UntilDisconnect(x.ctx.Conn())
	defer stop()
	page, err := x.server.lister.ListSegments(ctx, x.read, q)
	switch {
	case err != nil:
		x.failure(err, problemInternal)
	case x.asked.csv:
		x.replyCSV(page)
	default:
		x.scratch = appendPage(x.scratch[:0], page, q.Prefix)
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

func appendPage(dst []byte, page listing.Page, prefix string) []byte {
	dst = appendNumber(dst, `{"total":`, int64(page.Total))
	dst = appendNumber(dst, `,"matches":`, int64(page.Matches))
	if prefix != "" {
		dst = appendText(append(dst, `,"prefix":`...), prefix)
	}
	dst = appendText(append(dst, `,"sort":`...), string(page.Order.Key))
	if page.Order.Descending {
		dst = append(dst, `,"order":"desc"`...)
	} else {
		dst = append(dst, `,"order":"asc"`...)
	}
	if page.Missing != "" {
		dst = appendText(append(dst, `,"figuresMissing":`...), page.Missing)
	}
	if page.Detail != listing.Counts {
		dst = appendNumbers(dst, `,"ticks":`, page.Ticks)
		dst = appendNumber(dst, `,"expiringBy":`, page.ExpiringBy)
	}
	dst = append(dst, `,"segments":[`...)
	for i, row := range page.Rows {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendText(append(dst, `{"title":`...), row.Title)
		dst = appendNumber(dst, `,"usersCount":`, row.UsersCount)
		if page.Detail != listing.Counts {
			if dst = appendNumbers(dst, `,"trend":`, row.Trend); len(page.Ticks) > 0 {
				dst = appendNumber(dst, `,"change":`, row.Change)
			}
			dst = appendNumber(dst, `,"expiring":`, row.Expiring)
		}
		dst = append(dst, '}')
	}
	return append(dst, "]}"...)
}

func appendNumber(dst []byte, before string, n int64) []byte {
	return strconv.AppendInt(append(dst, before...), n, 10)
}

func appendNumbers(dst []byte, before string, numbers []int64) []byte {
	dst = append(append(dst, before...), '[')
	for i, n := range numbers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendInt(dst, n, 10)
	}
	return append(dst, ']')
}
