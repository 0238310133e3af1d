package record_test

import (
	"testing"

	"headcount/internal/record"
)

func TestOrderValuesCompareAsNumbers(t *testing.T) {
	ascending := [][]string{
		{"0", "0.0", "1970-01-01T00:00:00Z"},
		{"0.000000001"},
		{"9"},
		{"10"},
		{"1830000000", "1830000000.000", "2027-12-28T13:20:00Z", "2027-12-28 15:20:00+02:00"},
		{"1830000000.25", "2027-12-28T13:20:00.250Z"},
		{"1830000000.3"},
		{"8589934591.999999999"},
		{"8589934592", "8589934592.0"},
		{"1830000000000000001"},
		{"9223372036854775807"},
	}
	var last uint64
	for i, equal := range ascending {
		for j, text := range equal {
			value, reason := record.OrderValue([]byte(text))
			if reason != "" || j > 0 && value != last || j == 0 && i > 0 && value <= last {
				t.Errorf("%s is %d %q, after %d", text, value, reason, last)
			}
			last = value
		}
	}
	for _, text := range []string{"", "-1", "1e9", "1.83E9", ".5", "1.x", "null", "true", "9223372036854775808", "18446744073709551617", "1830000000000.5", "2027-12-28T13:20:00"} {
		if value, reason := record.OrderValue([]byte(text)); reason == "" {
			t.Errorf("%q is taken for %d", text, value)
		}
	}
}
