package report

import (
	"io"
	"testing"
)

func TestMedian(t *testing.T) {
	for _, c := range []struct {
		numbers []float64
		want    float64
	}{{nil, 0}, {[]float64{3}, 3}, {[]float64{9, 1, 2}, 2}, {[]float64{4, 1, 3, 2}, 2.5}} {
		if got := Median(c.numbers); got != c.want {
			t.Errorf("median of %v is %v, want %v", c.numbers, got, c.want)
		}
	}
}

func TestNumbersAreGrouped(t *testing.T) {
	for number, want := range map[float64]string{0: "0", 999.6: "1,000", 999: "999", 1_234_567: "1,234,567"} {
		if got := Grouped(number); got != want {
			t.Errorf("%v is written %q, want %q", number, got, want)
		}
	}
}

func TestWhatMustNotHappenFailsTheRun(t *testing.T) {
	found := &Jobs{Progress: io.Discard}
	if found.WantNone("failed writes", 0); found.Failure() != "" {
		t.Errorf("with none: %s", found.Failure())
	}
	if found.WantNone("failed /readyz", 2); found.Failure() != "these should be zero: failed /readyz" {
		t.Errorf("with two: %q", found.Failure())
	}
}
