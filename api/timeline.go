package api

import (
	"strings"

	"github.com/valyala/fasthttp"

	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
	"headcount/api/internal/query"
	"headcount/internal/timeparse"
	"headcount/node"
)

// getForecast answers with how many of today's users will still be in a segment, step
// by step, if nobody renews.
func (x *exchange) getForecast() {
	title, ok := x.title(0)
	if !ok {
		return
	}
	until, step, reason := x.asked.Forecast(x.server.options.Now().Unix())
	if reason != "" {
		x.problem(problem.BadRequest, reason)
		return
	}
	points, err := x.server.service.Forecast(x.read, title, until, step)
	x.replyPoints(title, points, err)
}

// getHistory answers with the recorded counts of a segment, in the period that the client names, or at all ticks.
func (x *exchange) getHistory() {
	title, ok := x.title(0)
	if !ok {
		return
	}
	if from, to, ok := x.period(); ok {
		points, err := x.server.service.History(x.read, title, from, to)
		x.replyPoints(title, points, err)
	}
}

// getAllHistory streams the recorded counts of all segments, or of those with a prefix.
func (x *exchange) getAllHistory() {
	format, reason := x.asked.HistoryFormat()
	if !x.mayList(true, reason) {
		return
	}
	from, to, ok := x.period()
	if !ok {
		return
	}
	prefix := x.asked.Prefix
	if strings.HasPrefix(x.who.Prefix, prefix) {
		prefix = x.who.Prefix
	} else if !strings.HasPrefix(prefix, x.who.Prefix) {
		x.problem(problem.Forbidden, problem.ReasonPrefix(x.who))
		return
	}
	if !x.takeSlot(false) {
		return
	}
	parts, err := x.server.service.AllHistory(x.read, prefix, from, to)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	file, err := encode.NewHistoryFile(format, parts)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	download := downloads[format]
	x.ctx.Response.Header.Set(fasthttp.HeaderContentDisposition, encode.Attachment("history", download.extension))
	x.replyStream(download.contentType, file)
}

// period returns the bounds of a history, or refuses the request.
func (x *exchange) period() (from, to int64, ok bool) {
	from, to = x.asked.From, timeparse.Max
	if x.asked.Has(query.To) {
		to = x.asked.To
	}
	if from > to {
		x.problem(problem.BadRequest, `the time in "from" is after the time in "to": swap them`)
	}
	return from, to, from <= to
}

// replyPoints answers with a segment over time, in the same shape for past and future.
func (x *exchange) replyPoints(title []byte, points []node.Point, err error) {
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	x.scratch = encode.Points(x.scratch[:0], title, points)
	x.replyScratch(200)
	x.warn(x.warningOf(string(title)))
}
