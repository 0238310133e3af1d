package verify

import (
	"errors"
	"io"
	"testing"

	"headcount/pg/compare"
)

func TestTheWorstVerdictIsTheResult(t *testing.T) {
	r := compare.Result{Segments: map[string]*compare.Segment{}}
	for _, c := range []struct {
		title   string
		verdict compare.Verdict
		want    error
	}{{"same", compare.Equal, nil}, {"moving", compare.Undecided, ErrUndecided}, {"other", compare.Different, ErrDifferent}} {
		r.Segments[c.title] = &compare.Segment{Verdict: c.verdict}
		if err := report(io.Discard, r); !errors.Is(err, c.want) {
			t.Errorf("with %s: %v, want %v", c.title, err, c.want)
		}
	}
}
