package audience

import (
	"fmt"
	"slices"
)

// Excluded returns the segments and categories that stand under an odd number of NOTs somewhere. A user who leaves one of them may
// enter the audience.
func (e Expr) Excluded() (operands Operands) {
	excluded := make([]bool, len(e.Operands))
	e.Root.markExcluded(excluded, false)
	for i, o := range e.Operands {
		if excluded[i] && o.Kind != Sample {
			operands = append(operands, o)
		}
	}
	return operands
}

func (t Term) markExcluded(excluded []bool, negated bool) {
	if t.Op == Member && negated {
		excluded[t.Operand] = true
	}
	for _, arg := range t.Args {
		arg.markExcluded(excluded, negated != (t.Op == Not))
	}
}

// CheckExclusions returns an [*EmptyExclusion] if the expression excludes a segment or a category without members. That is
// misspelled, or was emptied or has expired, so the audience would have the very users whom it is meant to leave out. Whatever
// hands out the users of an audience calls this, unless its caller has allowed empty exclusions.
//
// hasMembers must be at least as recent as the memberships by which the users were chosen.
func (e Expr) CheckExclusions(hasMembers func(Operand) bool) error {
	if empty := slices.DeleteFunc(e.Excluded(), hasMembers); len(empty) > 0 {
		return &EmptyExclusion{empty}
	}
	return nil
}

// EmptyExclusion is the error of [Expr.CheckExclusions].
type EmptyExclusion struct{ Operands Operands }

func (e *EmptyExclusion) Error() string {
	more := ""
	if len(e.Operands) > 1 {
		more = fmt.Sprintf(" (and %d more)", len(e.Operands)-1)
	}
	return fmt.Sprintf("the audience excludes %s%s, which has no members: correct the title, or restore the members; "+
		"if it is meant to be empty, give --allow-empty-exclusions to the command, or allow_empty_exclusions=true to the API", e.Operands[0].Phrase(), more)
}
