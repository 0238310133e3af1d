package timeparse

import "testing"

func TestISOIsReadAsByLayouts(t *testing.T) {
	for _, valid := range []string{"2028-02-29", "2027-12-30T23:50:59", "2100-10-31 00:00:00.1234567891"} {
		if _, ok := parseISO(valid); !ok {
			t.Errorf("%s is refused", valid)
		}
		for i := range len(valid) {
			for _, other := range "0123456789/:-.T x" {
				for _, text := range []string{valid[:i] + string(other), valid[:i] + string(other) + valid[i+1:]} {
					want, err := Parser{}.parseClock(text)
					if got, ok := parseISO(text); ok && (err != nil || !got.Equal(want)) {
						t.Errorf("%s is read as %v; want %v, %v", text, got, want, err)
					}
				}
			}
		}
	}
}
