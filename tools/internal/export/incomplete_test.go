package export

import "testing"

func TestAFindingThatNamesOnlySomeSegmentsConcernsAll(t *testing.T) {
	for message, want := range map[string]bool{
		`in the segments ["a" "optout"], so`:     true,
		`in the segments ["a" "b"], so`:          false,
		`in the segments ["a" "b"] and more, so`: true,
		`in any of the segments, so`:             true,
	} {
		if got := mayConcern(message, []string{"optout"}); got != want {
			t.Errorf("%s: %v", message, got)
		}
	}
}
