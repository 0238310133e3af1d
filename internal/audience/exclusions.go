package audience

import (
	"fmt"
	"slices"
)

// Excluded returns the titles that stand under an odd number of NOTs somewhere. A user who leaves such a segment may enter the
// audience.
func (e Expr) Excluded() (titles []string) {
	excluded := make([]bool, len(e.Titles))
	e.Root.markExcluded(excluded, false)
	for i, title := range e.Titles {
		if excluded[i] {
			titles = append(titles, title)
		}
	}
	return titles
}

func (t Term) markExcluded(excluded []bool, negated bool) {
	if t.Op == Member && negated {
		excluded[t.Title] = true
	}
	for _, arg := range t.Args {
		arg.markExcluded(excluded, negated != (t.Op == Not))
	}
}

// CheckExclusions returns an [*EmptyExclusion] if the expression excludes a segment without members. Such a title is misspelled,
// or its segment was emptied or has expired, so the audience would have the very users whom it is meant to leave out. Whatever
// hands out the users of an audience calls this, unless its caller has allowed empty exclusions.
//
// hasMembers must be at least as recent as the memberships by which the users were chosen.
func (e Expr) CheckExclusions(hasMembers func(title string) bool) error {
	if empty := slices.DeleteFunc(e.Excluded(), hasMembers); len(empty) > 0 {
		return &EmptyExclusion{empty}
	}
	return nil
}

// EmptyExclusion is the error of [Expr.CheckExclusions].
type EmptyExclusion struct{ Titles []string }

func (e *EmptyExclusion) Error() string {
	more := ""
	if len(e.Titles) > 1 {
		more = fmt.Sprintf(" (and %d more)", len(e.Titles)-1)
	}
	return fmt.Sprintf("the audience excludes the segment %q%s, which has no members: correct the title, or restore the members; "+
		"if it is meant to be empty, give --allow-empty-exclusions to the command, or allow_empty_exclusions=true to the API", e.Titles[0], more)
}
