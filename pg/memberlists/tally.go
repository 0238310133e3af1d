package memberlists

import (
	"context"
	"fmt"
	"slices"

	"headcount/internal/audience"
)

// Auditor distinguishes the lag of the copy from a real difference, and keeps track of the differences.
type Auditor interface {
	// Pending returns an element for each operand, or nil if rowsMax records of the outboxes do not tell.
	Pending(ctx context.Context, operands audience.Operands, horizon int64, rowsMax int) ([]audience.Pending, error)
	// Differs is told of segments in which PostgreSQL is wrong. Of a category, a list knows only the label.
	Differs(ctx context.Context, titles []string)
}

// How many records of the outboxes a list may have read, at some tens of nanoseconds each.
const (
	pendingOfPage     = 50_000
	pendingOfLastPage = 500_000 // twice what an import is ahead of the copy
	PendingOfStream   = 5_000_000
)

func (s *selection) pending(ctx context.Context) ([]audience.Pending, error) {
	rowsMax := pendingOfPage
	if s.Limit == 0 {
		rowsMax = PendingOfStream
	} else if s.exhausted {
		rowsMax = pendingOfLastPage
	}
	return s.Auditor.Pending(ctx, s.Expr.Operands, s.horizon, rowsMax)
}

// tally is how the rows of a segment that a list has read compare with memory. Except for surplus, it leaves out what ends by
// the horizon.
//
// Of a category, memory says only whether a user is in any of its segments. That confirms all of the user's rows in them.
type tally struct {
	rows      int64
	confirmed int64 // rows of members
	missing   int64 // members without one, who were found through another segment
	surplus   int64 // users who have an unexpired row, and are no members

	whole bool // rows counts all of the segment's
	// surplusIsHarmless says that a row without a membership neither takes a user out of the list, nor can hide a missing row.
	surplusIsHarmless bool
}

func (t *tally) note(rows int64, isMember, isSurplus bool) {
	t.rows += rows
	switch {
	case isMember && rows > 0:
		t.confirmed += rows
	case isMember:
		t.missing++
	case isSurplus:
		t.surplus++
	}
}

// differs allows each pending write to explain one difference. The renewals during a long stream would excuse as many missing
// rows, so its size is also compared as of its start. Either figure is nil if it is not known.
func (t *tally) differs(atStart, atEnd *audience.Pending) bool {
	if atStart != nil && !atStart.Rewritten && t.whole && t.rows+atStart.Additions < atStart.Members {
		return true
	}
	if atEnd == nil || atEnd.Rewritten {
		return false
	}
	tooFew := t.whole && t.confirmed+atEnd.Additions < atEnd.Members
	return tooFew || t.missing > atEnd.Additions || t.surplus > atEnd.Removals && !t.surplusIsHarmless
}

// figuresOf returns an element of a result of [Auditor.Pending], or nil.
func figuresOf(pending []audience.Pending, operand int) *audience.Pending {
	if pending == nil {
		return nil
	}
	return &pending[operand]
}

// audit ends a list, and returns [ErrDiffers] for a difference that lag does not explain. Every member is in a segment of the
// cover, and everybody who has a row there was checked. So a list that has come to its end needs only the sizes of those segments
// to know that it lacks nobody, and no count of the audience.
func (s *selection) audit(ctx context.Context) error {
	if s.exhausted {
		if err := s.completeTallies(ctx); err != nil {
			return err
		}
	}
	withoutLag := make([]audience.Pending, len(s.sizes))
	for i, size := range s.sizes {
		withoutLag[i].Members = size
	}
	if s.differing(withoutLag) == nil {
		return nil
	}
	pending, err := s.pending(ctx)
	// A stream whose users are all checked, and whose size can be compared as of its start, is not broken off for this.
	if err != nil && s.atStart == nil {
		return fmt.Errorf("the list could not be checked against the cluster: %w", err)
	}
	if differing := s.differing(pending); differing != nil {
		s.Auditor.Differs(ctx, differing.Labels())
		return ErrDiffers
	}
	return nil
}

func (s *selection) differing(atEnd []audience.Pending) (operands audience.Operands) {
	for i, o := range s.Expr.Operands {
		if o.Kind != audience.Sample && s.tallies[i].differs(figuresOf(s.atStart, i), figuresOf(atEnd, i)) {
			operands = append(operands, o)
		}
	}
	return operands
}

// countedRowsMax bounds the rows that the end of a list counts, so that PostgreSQL takes no more than a few seconds.
const countedRowsMax = 2_000_000

// completeTallies marks the tallies of the cover as whole. A list that began after an ID first counts the rows before it, and
// takes them for confirmed. So the last of a series of pages finds out what a download would, provided that every page has
// refused surplus rows.
func (s *selection) completeTallies(ctx context.Context) error {
	cover, excluded := s.cover(), s.Expr.Excluded()
	for i, o := range s.Expr.Operands {
		s.tallies[i].surplusIsHarmless = s.After == "" && !slices.Contains(excluded, o)
	}
	if s.After != "" && s.rowsOf(cover) > countedRowsMax {
		return nil
	}
	for _, operand := range cover {
		t := &s.tallies[operand]
		if s.After != "" {
			condition := `id || '' <= @after::text AND ` + s.table.Unexpired(`to_timestamp(@horizon::bigint)`)
			earlier, err := countRows(ctx, s.tx, s.Expr.Operands[operand], condition, parameters{"after": s.After, "horizon": s.horizon})
			if err != nil {
				return fmt.Errorf("counting the rows of earlier pages: %w", err)
			}
			t.rows += earlier
			t.confirmed += earlier
		}
		t.whole = true
	}
	return nil
}
