package replica

import (
	"testing"

	"headcount/internal/config"
)

func TestOnlyTheLatestMissedTickIsDue(t *testing.T) {
	const day = 24 * 60 * 60
	for _, c := range []struct {
		schedule        string
		last, now, want int64 // want 0: none
	}{
		{"@daily", day, 2*day - 1, 0},
		{"@daily", day, 2 * day, 2 * day},
		{"@daily", day + 5, 2*day + 7, 2 * day},
		{"@daily", day, 500*day + 7, 500 * day},
		{"@every 1s", day, 900 * day, 900 * day},
		{"0 1,2 * * *", day, 9*day + 1800, 8*day + 7200},
		{"@every 1s", day, day - 5, 0},
	} {
		schedule, err := config.ParseSchedule(c.schedule, "UTC")
		if err != nil {
			t.Fatal(err)
		}
		if due, ok := dueTick(schedule, c.last, c.now); due != c.want || ok != (c.want != 0) {
			t.Errorf("%+v: %d, %t", c, due, ok)
		}
	}
}
