package api

import (
	"headcount/api/internal/problem"
	"headcount/internal/instant"
)

const reasonHistoryRange = "from is after to: exchange them"

// getHistory answers with what a segment counted at the ticks kept: of all of them,
// where the client names no bounds.
func (x *exchange) getHistory() {
	title, ok := x.title(0)
	if !ok {
		return
	}
	from, to := x.asked.from, int64(instant.Max)
	if x.asked.given&queryTo != 0 {
		to = x.asked.to
	}
	if from > to {
		x.problem(problem.BadRequest, reasonHistoryRange)
		return
	}
	points, err := x.server.service.History(x.read, title, from, to)
	x.replyPoints(title, points, err)
}
