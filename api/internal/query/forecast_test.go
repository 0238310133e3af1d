package query

import (
	"strings"
	"testing"

	"headcount/internal/timeparse"
)

func TestTheStepThatARefusalNamesFits(t *testing.T) {
	const now = 1_760_000_000
	for _, ahead := range []int64{1000, 1001, 1999, 2000, 86400, 1_000_000, 123_456_789, timeparse.Max - now} {
		a := Asked{given: Until | Step, until: now + ahead, step: 1}
		_, _, reason := a.Forecast(now)
		_, rest, _ := strings.Cut(reason, "at least ")
		named, _, _ := strings.Cut(rest, ",")
		var bad string
		if a.step, bad = parseLength("step", []byte(named)); bad != "" {
			t.Fatalf("%s: %q does not read: %s", reason, named, bad)
		}
		if _, _, reason := a.Forecast(now); reason != "" {
			t.Errorf("%d s ahead: a step of %s does not fit: %s", ahead, named, reason)
		}
		if a.step--; a.step > 0 {
			if _, _, reason := a.Forecast(now); reason == "" {
				t.Errorf("%d s ahead: a step of %ds would fit, but %s is named", ahead, a.step, named)
			}
		}
	}
}
