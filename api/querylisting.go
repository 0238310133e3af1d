package api

import (
	"strconv"

	"headcount/api/internal/decode"
	"headcount/internal/listing"
)

// listingAll is more segments than a cluster can have. It bounds ?offset=.
const listingAll = 100_000_000

// askedListing is what the parameters of the list of segments say.
type askedListing struct {
	search     string
	sort       listing.Key
	descending bool
	offset     int
	figures    bool
	csv        bool
}

// parseParam is [exchange.parseParam] for those parameters.
func (a *askedListing) parseParam(key string, value []byte) (param queryParams, reason string) {
	switch text := string(unescaped(value)); key {
	case "search":
		a.search, reason = queryBound(key, value)
		return querySearch, reason
	case "sort":
		a.sort = listing.Key(text)
		if _, known := listing.Natural(a.sort); !known {
			reason = "sort must be users, title, change, expiring or match"
		}
		return querySort, reason
	case "order":
		if a.descending = text == "desc"; !a.descending && text != "asc" {
			reason = "order must be asc or desc"
		}
		return queryOrder, reason
	case "offset":
		n, rest, ok := decode.CutNumber([]byte(text), listingAll)
		if a.offset = int(n); !ok || len(rest) > 0 {
			reason = "offset must be a whole number from 0 to 100000000"
		}
		return queryOffset, reason
	case "figures":
		var err error
		if a.figures, err = strconv.ParseBool(text); err != nil {
			reason = "figures must be true or false"
		}
		return queryFigures, reason
	case "format":
		if a.csv = text == "csv"; !a.csv && text != "json" {
			reason = "format must be json or csv"
		}
		return queryFormat, reason
	default:
		return 0, ""
	}
}
