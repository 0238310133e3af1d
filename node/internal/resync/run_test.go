package resync

import (
	"strings"
	"testing"

	shared "headcount/pg/resync"
)

func TestWhatRaisesDoubtsAboutPostgreSQL(t *testing.T) {
	for name, c := range map[string]struct {
		flaws        shared.Flaws
		held, copied int64
		want         string // in the only doubt; "": there is none
	}{
		"a whole copy":             {held: 1e6, copied: 1e6},
		"an empty cluster":         {copied: 1e6},
		"half of the memberships":  {held: 1e6, copied: 5e5},
		"less than half":           {held: 1e6, copied: 5e5 - 1, want: "the right database"},
		"none of a small cluster":  {held: 1000},
		"none of a larger cluster": {held: 1001, want: "the right database"},
		"a gap":                    {flaws: shared.Flaws{Gaps: 1}, want: "has a gap"},
		"another hash key":         {flaws: shared.Flaws{Foreign: 2}, want: "2 suppressions"},
		"other samples":            {flaws: shared.Flaws{OtherSamples: true}, want: "holdouts"},
		"quarantined writes":       {flaws: shared.Flaws{Quarantined: 3}, want: "3 writes in the table quarantine"},
	} {
		doubts := doubtsOf(c.flaws, c.held, c.copied)
		if len(doubts) != min(len(c.want), 1) || !strings.Contains(strings.Join(doubts, ""), c.want) {
			t.Errorf("%s: %q, want %q", name, doubts, c.want)
		}
	}
}
