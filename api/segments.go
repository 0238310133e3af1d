package api

import (
	"cmp"
	"strings"

	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
	"headcount/api/internal/query"
	"headcount/node"
)

// getCounts answers with all segments, the largest of them or a page of them, as they are or
// as they will be at an instant if nobody renews.
func (x *exchange) getCounts() {
	ahead := x.asked.Has(query.At)
	if !x.checkAt("GET /segments/{title}/history has the counts kept at ticks") {
		return
	}
	counts, err := x.counts(ahead)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	limit := cmp.Or(x.asked.Limit, len(counts.Segments))
	if x.asked.Has(query.Page) {
		x.scratch = encode.Segments(page(counts.Segments, x.asked.Prefix, x.who.Prefix, x.asked.After, limit)).Append(x.scratch[:0])
		x.replyScratch(200)
		return
	}
	if limit >= len(counts.Segments) && x.who.Prefix == "" {
		if ahead {
			x.reply(200, counts.Body)
		} else {
			x.server.counts.Of(counts.Body).Reply(x.ctx, jsonType)
		}
		return
	}
	reply := append(x.scratch[:0], '[')
	for _, segment := range counts.Segments {
		if !strings.HasPrefix(segment.Title, x.who.Prefix) {
			continue
		}
		if limit--; limit < 0 {
			break
		}
		if len(reply) > 1 {
			reply = append(reply, ',')
		}
		reply = encode.Segment(reply, segment)
	}
	x.scratch = append(reply, ']')
	x.replyScratch(200)
}

// checkAt refuses an at that is in the past.
func (x *exchange) checkAt(advice string) bool {
	past := x.asked.Has(query.At) && query.IsPast(x.asked.At, x.server.options.Now().Unix())
	if past {
		x.problem(problem.BadRequest, "at is in the past: "+advice)
	}
	return !past
}

func (x *exchange) counts(ahead bool) (*node.CountsView, error) {
	if ahead {
		return x.server.service.CountsAt(x.read, x.asked.At)
	}
	return x.server.service.Counts(x.read)
}

// getCount answers with one segment, which need not exist.
func (x *exchange) getCount() {
	title, ok := x.title(0)
	if !ok {
		return
	}
	count, err := x.server.service.Count(x.read, title)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	x.scratch = encode.Segment(x.scratch[:0], node.SegmentCount{Title: string(title), UsersCount: count})
	x.replyScratch(200)
}
