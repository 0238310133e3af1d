package capacity

import (
	"strings"
	"testing"
)

func TestOnlyLastingSaturationSplitsAShard(t *testing.T) {
	// A letter for each period: S is saturated, l is lightly loaded, and b is saturated on busy processors.
	for periods, want := range map[string]int{"SSSSSS": 5, "SSSSSlSSSSS": -1, "SSSbSSSSSS": 9, "llllllll": -1, "bbbbbbbb": -1} {
		var s saturation
		got := strings.IndexFunc(periods, func(period rune) bool {
			applying := splitRateOver / 2
			if period == 'l' {
				applying = splitRateOver / 5
			}
			return s.add(splitRateOver, applying, period != 'b')
		})
		if got != want {
			t.Errorf("%s: a split after period %d, want %d", periods, got, want)
		}
	}
}
