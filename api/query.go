package api

import (
	"bytes"
	"strconv"
	"strings"

	"headcount/api/internal/consistency"
	"headcount/api/internal/decode"
	"headcount/api/internal/problem"
)

// queryParams is the set of query parameters that a route knows.
type queryParams uint32

const (
	queryConsistency queryParams = 1 << iota // consistency=local or linearizable
	queryLimit                               // limit=N
	queryAt                                  // at=<instant>
	queryUntil                               // until=<instant>
	queryStep                                // step=<length of time>
	queryFrom                                // from=<instant>
	queryTo                                  // to=<instant>
	queryTitles                              // titles=a,b; may be given several times
	queryMaxAge                              // max_age=<length of time>
	queryStrict                              // strict=true
	querySuppress                            // suppress=<length of time>
	queryExpression                          // q=<audience>
	queryPrefix                              // prefix=<beginning of a title>
	queryAfter                               // after=<title>
	querySearch                              // search=<part of a title>
	querySort                                // sort=<key>
	queryOrder                               // order=asc or desc
	queryOffset                              // offset=N
	queryFigures                             // figures=false
	queryFormat                              // format=json or csv
	queryVersion                             // no parameter, but the header Headcount-Min-Version
	queryAny                                 // whatever: there is nothing to read

	queryRead    = queryConsistency | queryMaxAge | queryVersion
	queryPage    = queryPrefix | queryAfter
	queryListing = querySearch | querySort | queryOrder | queryOffset | queryLimit | queryFigures | queryFormat
)

// queryNames are the parameters in the order in which a refusal lists them.
var queryNames = [...]struct {
	param queryParams
	name  string
}{
	{queryExpression, "q"},
	{queryAt, "at"},
	{queryUntil, "until"},
	{queryStep, "step"},
	{queryFrom, "from"},
	{queryTo, "to"},
	{queryTitles, "titles"},
	{querySearch, "search"},
	{querySort, "sort"},
	{queryOrder, "order"},
	{queryOffset, "offset"},
	{queryFigures, "figures"},
	{queryFormat, "format"},
	{queryConsistency, "consistency"},
	{queryMaxAge, "max_age"},
	{queryLimit, "limit"},
	{queryPrefix, "prefix"},
	{queryAfter, "after"},
	{queryStrict, "strict"},
	{querySuppress, "suppress"},
}

// limitMax bounds ?limit=.
const limitMax = 1_000_000

const headerMinVersion = "Headcount-Min-Version"

// asked is what the query parameters of a request say. Instants are Unix seconds.
type asked struct {
	given    queryParams // the others are zero
	limit    int
	at       int64
	until    int64
	step     int64 // seconds, >= 1
	maxAge   int64 // seconds, >= 1
	suppress int64 // seconds, >= 1
	strict   bool
	from, to int64
	titles   [][]byte // distinct names, at most overlapTitlesMax

	expression    string // not yet parsed
	prefix, after string

	askedListing
}

// parseQuery reads the parameters of a request into x, or refuses the request.
func (x *exchange) parseQuery() bool {
	known := x.route.query
	if known&queryAny != 0 {
		return true
	}
	for rest := x.query; len(rest) > 0; {
		var pair []byte
		pair, rest, _ = bytes.Cut(rest, []byte("&"))
		key, value, _ := bytes.Cut(pair, []byte("="))
		param, reason := x.parseParam(string(unescaped(key)), value)
		switch {
		case param&known == 0:
			reason = known.unknown()
		case param&x.asked.given&^queryTitles != 0:
			reason = "a query parameter is given twice: give it once"
		}
		if reason != "" {
			x.problem(problem.BadRequest, reason)
			return false
		}
		x.asked.given |= param
	}
	if known&queryVersion != 0 && !x.parseMinVersion() {
		return false
	}
	if reason := x.decodeTitles(); reason != "" {
		x.problem(problem.BadRequest, reason)
		return false
	}
	return true
}

func (x *exchange) parseParam(key string, value []byte) (param queryParams, reason string) {
	switch key {
	case "consistency":
		switch string(unescaped(value)) {
		case "linearizable":
			x.read.Linearizable = true
		case "local":
		default:
			reason = "consistency must be local or linearizable"
		}
		return queryConsistency, reason
	case "limit":
		n, rest, ok := decode.CutNumber(unescaped(value), limitMax)
		if !ok || len(rest) > 0 || n == 0 {
			reason = "limit must be a whole number from 1 to 1000000"
		}
		x.asked.limit = int(n)
		return queryLimit, reason
	case "at":
		x.asked.at, reason = queryInstant(key, value, roundDown)
		return queryAt, reason
	case "until":
		x.asked.until, reason = queryInstant(key, value, roundDown)
		return queryUntil, reason
	case "from":
		x.asked.from, reason = queryInstant(key, value, roundUp)
		return queryFrom, reason
	case "to":
		x.asked.to, reason = queryInstant(key, value, roundDown)
		return queryTo, reason
	case "step":
		x.asked.step, reason = queryLength(key, value)
		return queryStep, reason
	case "max_age":
		x.asked.maxAge, reason = queryLength(key, value)
		return queryMaxAge, reason
	case "suppress":
		x.asked.suppress, reason = queryLength(key, value)
		return querySuppress, reason
	case "strict":
		var err error
		if x.asked.strict, err = strconv.ParseBool(string(value)); err != nil {
			reason = "strict must be true or false"
		}
		return queryStrict, reason
	case "q":
		x.asked.expression, reason = queryText(key, value)
		return queryExpression, reason
	case "prefix":
		x.asked.prefix, reason = queryBound(key, value)
		return queryPrefix, reason
	case "after":
		x.asked.after, reason = queryBound(key, value)
		return queryAfter, reason
	case "titles", "titles[]":
		x.asked.titles = append(x.asked.titles, value)
		return queryTitles, ""
	default:
		return x.asked.parseParam(key, value)
	}
}

// unescaped returns a name or a value without escapes; as it is, to be refused, if they are wrong.
func unescaped(value []byte) []byte {
	if bytes.IndexByte(value, '%') < 0 {
		return value
	}
	if text, ok := decode.UnescapePath(nil, value); ok {
		return text
	}
	return value
}

// unknown says what a route knows, to a client that asked for something else.
func (p queryParams) unknown() string {
	var names []string
	for _, q := range queryNames {
		if p&q.param != 0 {
			names = append(names, q.name)
		}
	}
	knows := "none"
	if n := len(names); n > 1 {
		knows = strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	} else if n == 1 {
		knows = names[0]
	}
	if p&queryTitles != 0 {
		knows += "; to exclude segments, count an expression such as a AND NOT b at /audience/count"
	}
	return "there is an unknown query parameter: the path knows " + knows
}

func (x *exchange) parseMinVersion() bool {
	values := x.ctx.Request.Header.PeekAll(headerMinVersion)
	if len(values) == 0 {
		return true
	}
	if len(values) > 1 {
		x.problem(problem.BadRequest, headerMinVersion+" is given twice: give it once")
		return false
	}
	token, err := consistency.Parse(x.token, values[0])
	if err != nil {
		x.problem(problem.BadRequest, headerMinVersion+" "+err.Error())
		return false
	}
	x.token, x.read.Min = token, token
	return true
}
