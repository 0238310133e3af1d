package query

import (
	"cmp"
	"strconv"

	"headcount/api/internal/decode"
	"headcount/internal/listing"
)

// listingAll is more segments than a cluster can have. It bounds ?offset=.
const listingAll = 100_000_000

// listingLimitDefault is how many segments a page has where the client does not say.
const listingLimitDefault = 50

const (
	reasonListingLimit   = "limit must be a whole number from 1 to 1000: read further pages with offset, or all matches with format=csv"
	reasonListingFigures = "sort=change and sort=expiring need the figures: leave out figures=false"
	reasonSinceFigures   = "since needs the figures: leave out figures=false"
	reasonSinceFuture    = "since is in the future: give a time in the past"
)

// askedListing is what the parameters of the list of segments say.
type askedListing struct {
	search     string
	sort       listing.Key
	descending bool
	offset     int
	figures    bool
	CSV        bool
}

// parseParam is [Asked.parseParam] for the parameters of the list of segments.
func (a *askedListing) parseParam(key string, value []byte) (param Params, reason string) {
	switch text := string(unescaped(value)); key {
	case "search":
		a.search, reason = parseBound(key, value)
		return Search, reason
	case "sort":
		a.sort = listing.Key(text)
		if _, known := listing.Natural(a.sort); !known {
			reason = "sort must be users, title, change, expiring or match"
		}
		return Sort, reason
	case "order":
		if a.descending = text == "desc"; !a.descending && text != "asc" {
			reason = "order must be asc or desc"
		}
		return Order, reason
	case "offset":
		n, rest, ok := decode.CutNumber([]byte(text), listingAll)
		if a.offset = int(n); !ok || len(rest) > 0 {
			reason = "offset must be a whole number from 0 to 100000000"
		}
		return Offset, reason
	case "figures":
		var err error
		if a.figures, err = strconv.ParseBool(text); err != nil {
			reason = "figures must be true or false"
		}
		return Figures, reason
	case "format":
		if a.CSV = text == "csv"; !a.CSV && text != "json" {
			reason = "format must be json or csv"
		}
		return Format, reason
	default:
		return 0, ""
	}
}

// Listing returns the page that is asked for, of the titles with a prefix. It fills in what was left out, and refuses
// what does not go together.
func (a *Asked) Listing(prefix string, now int64) (q listing.Query, reason string) {
	q = listing.Query{Prefix: prefix, Search: a.search, Offset: a.offset, Limit: cmp.Or(a.Limit, listingLimitDefault), Detail: listing.Trends}
	if q.Order, _ = listing.Natural(cmp.Or(a.sort, listing.ByUsers)); a.Has(Order) {
		q.Order.Descending = a.descending
	}
	if a.CSV {
		q.Limit, q.Detail = cmp.Or(a.Limit, listingAll), listing.Figures
	} else if q.Limit > listing.TrendRowsMax {
		return q, reasonListingLimit
	}
	if a.Has(Figures) && !a.figures {
		if q.Detail = listing.Counts; q.Order.Key.IsFigure() {
			return q, reasonListingFigures
		}
	}
	switch {
	case !a.Has(Since):
	case q.Detail == listing.Counts:
		return q, reasonSinceFigures
	case IsPast(now, a.since):
		return q, reasonSinceFuture
	default:
		q.Since = max(a.since, 1)
	}
	return q, ""
}

// HistoryFormat returns the format of the history of all segments.
func (a *Asked) HistoryFormat() (format, reason string) {
	switch {
	case !a.Has(MemberFormat):
		return "csv", ""
	case a.memberFormat == "csv", a.memberFormat == "spreadsheet", a.memberFormat == "ndjson":
		return a.memberFormat, ""
	}
	return "", "format must be csv, spreadsheet or ndjson"
}
