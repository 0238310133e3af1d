package fsm_test

import (
	"slices"
	"testing"

	"headcount/internal/audience"
)

// The counts of the last scan stay right for as long as the machine finds no reason for another.
func TestAudiencesAreScannedOnlyAfterAChange(t *testing.T) {
	t.Parallel()
	c := newLargeModel(t, 1, 300, 6)
	terms := make([]audience.Term, 10)
	for i := range terms {
		terms[i] = drawExpr(c.r.IntN, c.titles).Root
	}
	var last audience.Pass
	for round := range 400 {
		step := c.r.IntN(6)
		switch step {
		case 0:
			c.note(batches{now: c.clock})
		case 1:
			c.clock += int64(c.r.IntN(200 * minute))
		case 2:
			c.changeList()
		case 3:
			c.tick()
		default:
			c.write(1 + c.r.IntN(2)*100)
		}
		found, _, err := c.Audiences(t.Context(), c.clock, audience.NewMatcher(operandsOf(c.titles)), terms, last.Content)
		if err != nil || round > 0 && step == 0 && found.Users != nil {
			t.Fatalf("round %d, step %d: %+v, %v", round, step, found, err)
		}
		if found.Content != last.Content {
			last = found
		}
		for i, term := range terms {
			want := audienceOf(audience.Query{Expr: audience.Expr{Operands: operandsOf(c.titles), Root: term}, Now: c.clock}, c.ends)
			if last.Users[i] != want.Users || !slices.Equal(last.Sizes, want.Sizes) {
				t.Fatalf("round %d, step %d, term %d: %+v, want %+v", round, step, i, last, want)
			}
		}
	}
}
