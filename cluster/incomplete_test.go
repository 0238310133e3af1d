package cluster

import (
	"slices"
	"testing"
)

func TestRecoveryNamesTheReplacementsThatOnlySomeShardsHave(t *testing.T) {
	for _, c := range []struct {
		least, most uint64
		want        []string
	}{{5, 5, nil}, {9, 9, nil}, {0, 5, []string{"a"}}, {5, 7, nil}, {5, 9, []string{"b", "own"}}, {9, 11, []string{""}}} {
		s := State{Replacement: &Replacement{"b", "own", 9, "key"}, Replaced: []string{"key"}}
		s.Copy.Recent = []Replacement{{"a", "draft", 5, ""}, {"draft", "draft", 7, ""}}
		s.SettleReplacements(c.least, c.most, func(title string) bool { return title == "draft" })
		if got := s.Copy.Incomplete.Titles(); !slices.Equal(got, c.want) || s.Replacement != nil || (len(s.Replaced) == 1) != (c.least >= 9) {
			t.Errorf("%v: incomplete %q, pending %v, keys %q", c, got, s.Replacement, s.Replaced)
		}
	}
}

func TestAnIncompleteSegmentStaysSoUnderAnotherTitle(t *testing.T) {
	i := Incomplete{Copied: []string{"a", "b"}}
	i.rename("c", "a")
	i.rename("b", "whole")
	if got := i.Titles(); !slices.Equal(got, []string{"c"}) {
		t.Errorf("incomplete: %q", got)
	}
}
