package query

import (
	"fmt"

	"headcount/internal/timeparse"
)

// forecastPointsMax bounds the points of one forecast.
const forecastPointsMax = 1000

// What a forecast is about where the client does not say, in seconds.
const (
	forecastAheadDefault = 14 * forecastStepDefault
	forecastStepDefault  = 24 * 60 * 60
)

const reasonUntilPast = "until is in the past: GET /segments/{title}/history has past counts"

// Forecast returns the end and the step of a forecast. It fills in what was left out, and bounds the number of points.
func (a *Asked) Forecast(now int64) (until, step int64, reason string) {
	until, step = now+forecastAheadDefault, forecastStepDefault
	if a.Has(Until) {
		until = a.until
	}
	if a.Has(Step) {
		step = a.step
	}
	if IsPast(until, now) {
		return 0, 0, reasonUntilPast
	}
	until = max(until, now)
	// One point is now.
	if points := (until-now)/step + 1; points > forecastPointsMax {
		return 0, 0, fmt.Sprintf("the forecast would have %d points, but the limit is %d: use a step of at least %s, or an earlier until",
			points, forecastPointsMax, timeparse.FormatLength((until-now)/forecastPointsMax+1))
	}
	return until, step, ""
}
