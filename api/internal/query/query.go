// Package query reads the query parameters of a request. [Asked.Parse] fills an [Asked] with them. An unknown or repeated
// parameter is refused, and so is a value out of its bounds, each with a reason that says what to change.
package query

import (
	"bytes"
	"strconv"
	"strings"
	"time"

	"headcount/api/internal/decode"
	"headcount/internal/upload"
	"headcount/pg/feed"
)

// Params is a set of parameters, such as those that a route knows.
type Params uint64

// The parameters, and the sets that several routes know.
const (
	Consistency     Params = 1 << iota // consistency=local or linearizable
	Limit                              // limit=N
	At                                 // at=<instant>
	Until                              // until=<instant>
	Step                               // step=<length of time>
	From                               // from=<instant>
	To                                 // to=<instant>
	Titles                             // titles=a,b; may be given several times
	MaxAge                             // max_age=<length of time>
	Strict                             // strict=true
	Suppress                           // suppress=<length of time> or never
	Expression                         // q=<audience>
	Prefix                             // prefix=<beginning of a title>
	After                              // after=<title, user ID or cursor>
	Search                             // search=<part of a title>
	Sort                               // sort=<key>
	Order                              // order=asc or desc
	Offset                             // offset=N
	Figures                            // figures=false
	Format                             // format=json or csv
	MemberFormat                       // format=json, csv, spreadsheet or ndjson
	CountsFormat                       // format=json or prometheus
	Segment                            // segment=<title>; may be given several times
	Wait                               // wait=<length of time>
	Since                              // since=<instant>
	Change                             // change=entered, left or erased
	FeedOrder                          // order=oldest or newest
	OrderBy                            // order_by=<key of the records>
	Upload                             // upload=<ID>
	AllowEmpty                         // allow_empty_exclusions=true
	AllowIncomplete                    // allow_incomplete=true
	Version                            // no parameter, but the header Headcount-Min-Version
	Any                                // whatever: there is nothing to read

	Read    = Consistency | MaxAge | Version
	Page    = Prefix | After
	Listing = Search | Sort | Order | Offset | Limit | Figures | Format | Since
	Members = Read | At | Limit | After | MemberFormat | AllowEmpty | AllowIncomplete
	Changes = Limit | After | Segment | Wait | Since | Change | FeedOrder | MemberFormat | AllowIncomplete
)

// names are the parameters in the order in which a refusal lists them.
var names = [...]struct {
	param Params
	name  string
}{
	{Expression, "q"},
	{At, "at"},
	{Until, "until"},
	{Step, "step"},
	{From, "from"},
	{To, "to"},
	{Titles, "titles"},
	{Search, "search"},
	{Sort, "sort"},
	{Order | FeedOrder, "order"},
	{Offset, "offset"},
	{Figures, "figures"},
	{Format | MemberFormat | CountsFormat, "format"},
	{Consistency, "consistency"},
	{MaxAge, "max_age"},
	{Limit, "limit"},
	{Prefix, "prefix"},
	{After, "after"},
	{Segment, "segment"},
	{Wait, "wait"},
	{Since, "since"},
	{Change, "change"},
	{Strict, "strict"},
	{OrderBy, "order_by"},
	{Upload, "upload"},
	{Suppress, "suppress"},
	{AllowEmpty, "allow_empty_exclusions"},
	{AllowIncomplete, "allow_incomplete"},
}

// ReasonUpload is why the ID of an upload is refused.
const ReasonUpload = "the upload ID is malformed: give the 14 characters that POST /uploads returned"

// limitMax bounds ?limit=.
const limitMax = 1_000_000

// Asked is what the parameters of a request say. Those that were not given are zero. Instants are Unix seconds.
type Asked struct {
	Linearizable bool
	MaxAge       int64 // seconds, >= 1
	Limit        int
	At           int64
	From, To     int64
	Suppress     int64 // seconds, >= 1, or [record.Forever]
	Strict       bool
	Prometheus   bool // the counts are wanted in the Prometheus text format
	OrderBy      []byte
	Upload       upload.ID
	Titles       [][]byte // distinct names, at most overlapTitlesMax

	Expression    string // not yet parsed
	Prefix, After string

	AllowEmptyExclusions, AllowIncomplete bool

	given Params
	until int64
	step  int64 // seconds, >= 1
	askedListing
	memberFormat string // not yet checked
	segments     []string
	wait         time.Duration
	since        int64
	change       string
	newest       bool
}

// Parse reads a query as it was sent, without its question mark, into an empty a. It returns why the query is
// refused, or "". The titles are not ready before [Asked.DecodeTitles].
func (a *Asked) Parse(known Params, raw []byte) (reason string) {
	for rest := raw; len(rest) > 0 && known&Any == 0; {
		var pair []byte
		pair, rest, _ = bytes.Cut(rest, []byte("&"))
		key, value, _ := bytes.Cut(pair, []byte("="))
		param, reason := a.parseParam(string(unescaped(key)), value)
		if param == Format && known&MemberFormat != 0 {
			param, reason, a.memberFormat = MemberFormat, "", string(unescaped(value))
		} else if param == Format && known&CountsFormat != 0 {
			param = CountsFormat
			a.Prometheus, reason = parseCountsFormat(value)
		} else if param == Order && known&FeedOrder != 0 {
			param = FeedOrder
			a.newest, reason = parseFeedOrder(value)
		}
		switch {
		case param&known == 0:
			return known.unknown(unescaped(key))
		case a.Has(param &^ (Titles | Segment)):
			return "the query parameter " + decode.Quote(string(unescaped(key))) + " is given twice: give it once"
		case param == Limit && known == Changes && (reason != "" || a.Limit > feed.LimitMax):
			return reasonChangesLimit
		case reason != "" && param == Limit && known&MemberFormat != 0:
			return reasonMembersLimit
		case reason != "":
			return reason
		}
		a.given |= param
	}
	return ""
}

// Has reports whether any of the parameters was given.
func (a *Asked) Has(p Params) bool { return a.given&p != 0 }

func (a *Asked) parseParam(key string, value []byte) (param Params, reason string) {
	switch key {
	case "consistency":
		switch string(unescaped(value)) {
		case "linearizable":
			a.Linearizable = true
		case "local":
		default:
			reason = "consistency must be local or linearizable"
		}
		return Consistency, reason
	case "limit":
		n, rest, ok := decode.CutNumber(unescaped(value), limitMax)
		if !ok || len(rest) > 0 || n == 0 {
			reason = "limit must be a whole number from 1 to 1000000"
		}
		a.Limit = int(n)
		return Limit, reason
	case "at":
		a.At, reason = parseInstant(key, value, roundDown)
		return At, reason
	case "until":
		a.until, reason = parseInstant(key, value, roundDown)
		return Until, reason
	case "from":
		a.From, reason = parseInstant(key, value, roundUp)
		return From, reason
	case "to":
		a.To, reason = parseInstant(key, value, roundDown)
		return To, reason
	case "step":
		a.step, reason = parseLength(key, value)
		return Step, reason
	case "max_age":
		a.MaxAge, reason = parseLength(key, value)
		return MaxAge, reason
	case "suppress":
		a.Suppress, reason = parseSuppress(value)
		return Suppress, reason
	case "strict":
		a.Strict, reason = parseSwitch(key, value)
		return Strict, reason
	case "allow_empty_exclusions":
		a.AllowEmptyExclusions, reason = parseSwitch(key, value)
		return AllowEmpty, reason
	case "allow_incomplete":
		a.AllowIncomplete, reason = parseSwitch(key, value)
		return AllowIncomplete, reason
	case "order_by":
		a.OrderBy = unescaped(value)
		if reason = decode.CheckOrderKey(a.OrderBy); reason != "" {
			reason = "order_by " + reason
		}
		return OrderBy, reason
	case "upload":
		var ok bool
		if a.Upload, ok = upload.ParseID(string(value)); !ok {
			reason = ReasonUpload
		}
		return Upload, reason
	case "q":
		a.Expression, reason = parseText(key, value)
		return Expression, reason
	case "prefix":
		a.Prefix, reason = parseBound(key, value)
		return Prefix, reason
	case "after":
		a.After, reason = parseBound(key, value)
		return After, reason
	case "segment":
		title, reason := parseSegment(value)
		a.segments = append(a.segments, title)
		return Segment, reason
	case "wait":
		a.wait, reason = parseWait(value)
		return Wait, reason
	case "since":
		a.since, reason = parseInstant(key, value, roundUp)
		return Since, reason
	case "change":
		a.change, reason = parseChange(value)
		return Change, reason
	case "titles", "titles[]":
		a.Titles = append(a.Titles, value)
		return Titles, ""
	default:
		return a.askedListing.parseParam(key, value)
	}
}

func parseSwitch(key string, value []byte) (on bool, reason string) {
	on, err := strconv.ParseBool(string(value))
	if err != nil {
		return false, key + " must be true or false"
	}
	return on, ""
}

func parseCountsFormat(value []byte) (prometheus bool, reason string) {
	switch string(unescaped(value)) {
	case "prometheus":
		return true, ""
	case "json":
		return false, ""
	}
	return false, "format must be json or prometheus"
}

// unescaped decodes a name or a value. If its escapes are malformed, it returns the input unchanged, which is refused later.
func unescaped(value []byte) []byte {
	if bytes.IndexByte(value, '%') < 0 {
		return value
	}
	if text, ok := decode.UnescapePath(nil, value); ok {
		return text
	}
	return value
}

// unknown returns the reason for refusing an unknown parameter. It suggests the parameter that was meant, or else lists
// those of the route.
func (p Params) unknown(given []byte) string {
	reason := "unknown query parameter " + decode.Quote(string(given)) + ": "
	var listed []string
	for _, q := range names {
		if p&q.param == 0 {
			continue
		}
		if decode.Resembles(given, q.name) {
			return reason + decode.DidYouMean(q.name)
		}
		listed = append(listed, q.name)
	}
	knows := "no parameters"
	if n := len(listed); n > 1 {
		knows = strings.Join(listed[:n-1], ", ") + " and " + listed[n-1]
	} else if n == 1 {
		knows = listed[0]
	}
	if p&Titles != 0 {
		knows += "; to exclude segments, count an expression such as a AND NOT b at /audience/count"
	}
	return reason + "this path takes " + knows
}
