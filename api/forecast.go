package api

import (
	"fmt"

	"headcount/api/internal/encode"
	"headcount/api/internal/problem"
	"headcount/internal/instant"
	"headcount/node"
)

// forecastPointsMax bounds the points of one forecast.
const forecastPointsMax = 1000

// What a forecast is about where the client does not say, in seconds.
const (
	forecastAheadDefault = 14 * forecastStepDefault
	forecastStepDefault  = 24 * 60 * 60
)

const reasonUntilPast = "until is in the past: GET /segments/{title}/history has the counts kept at ticks"

// getForecast answers with how many of today's users will still be in a segment, step
// by step, if nobody renews.
func (x *exchange) getForecast() {
	title, ok := x.title(0)
	if !ok {
		return
	}
	until, step, reason := x.asked.forecast(x.server.options.Now().Unix())
	if reason != "" {
		x.problem(problem.BadRequest, reason)
		return
	}
	points, err := x.server.service.Forecast(x.read, title, until, step)
	x.replyPoints(title, points, err)
}

// forecast fills in what was left out, and bounds the number of points.
func (a *asked) forecast(now int64) (until, step int64, reason string) {
	until, step = now+forecastAheadDefault, forecastStepDefault
	if a.given&queryUntil != 0 {
		until = a.until
	}
	if a.given&queryStep != 0 {
		step = a.step
	}
	if until < now-justPassed {
		return 0, 0, reasonUntilPast
	}
	until = max(until, now)
	// One point is now.
	if points := (until-now)/step + 1; points > forecastPointsMax {
		return 0, 0, fmt.Sprintf("the forecast would have %d points, and may have %d: use a step of at least %s, or an earlier until",
			points, forecastPointsMax, instant.FormatLength((until-now)/forecastPointsMax+1))
	}
	return until, step, ""
}

// replyPoints answers with a segment over time, in the same shape for past and future.
func (x *exchange) replyPoints(title []byte, points []node.Point, err error) {
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	type point struct {
		At         int64 `json:"at"`
		UsersCount int64 `json:"usersCount"`
		CountedAt  int64 `json:"countedAt,omitzero"`
	}
	tagged := make([]point, len(points))
	for i, p := range points {
		tagged[i] = point(p)
	}
	x.reply(200, encode.JSON(struct {
		Title  encode.String `json:"title"`
		Points []point       `json:"points"`
	}{encode.String(title), tagged}))
}
