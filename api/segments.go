package api

import (
	"cmp"
	"strconv"
	"strings"

	"headcount/node"
)

const reasonAtPast = "at is in the past: GET /segments/{title}/history has the counts kept at ticks"

// getCounts answers with all segments, or with the largest of them, as they are or
// as they will be at an instant if nobody renews.
func (x *exchange) getCounts() {
	ahead := x.asked.given&queryAt != 0
	if ahead && x.asked.at < x.server.options.Now().Unix()-justPassed {
		x.problem(problemBadRequest, reasonAtPast)
		return
	}
	counts, err := x.counts(ahead)
	if err != nil {
		x.failure(err, problemInternal)
		return
	}
	limit := cmp.Or(x.asked.limit, len(counts.Segments))
	if limit >= len(counts.Segments) && x.who.Prefix == "" {
		if ahead {
			x.reply(200, counts.Body)
		} else {
			x.replyRepresentation(x.server.counts.of(counts.Body))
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
		reply = appendSegment(reply, segment)
	}
	x.scratch = append(reply, ']')
	x.replyScratch(200)
}

func (x *exchange) counts(ahead bool) (*node.CountsView, error) {
	if ahead {
		return x.server.service.CountsAt(x.read, x.asked.at)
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
		x.failure(err, problemInternal)
		return
	}
	x.scratch = appendSegment(x.scratch[:0], node.SegmentCount{Title: string(title), UsersCount: count})
	x.replyScratch(200)
}

func appendSegment(dst []byte, s node.SegmentCount) []byte {
	dst = append(dst, `{"title":`...)
	dst = appendText(dst, s.Title)
	dst = append(dst, `,"usersCount":`...)
	dst = strconv.AppendInt(dst, s.UsersCount, 10)
	return append(dst, '}')
}
