package memberlists

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
)

// Auditor distinguishes the lag of the copy from a real difference, and keeps track of the differences.
type Auditor interface {
	// Pending returns an element for each title, or nil if rowsMax records of the outboxes do not tell.
	Pending(ctx context.Context, titles []string, horizon int64, rowsMax int) ([]audience.Pending, error)
	// Differs is told of segments in which PostgreSQL is wrong.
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
	return s.Auditor.Pending(ctx, s.Expr.Titles, s.horizon, rowsMax)
}

// tally is how the rows of a segment that a list has read compare with memory. Except for surplus, it leaves out what ends by
// the horizon.
type tally struct {
	rows      int64
	confirmed int64 // have a row, and are members
	missing   int64 // are members without one, and were found through another segment
	surplus   int64 // have an unexpired row, and are no members

	whole bool // rows counts all of the segment's
	// surplusIsHarmless says that a row without a membership neither takes a user out of the list, nor can hide a missing row.
	surplusIsHarmless bool
}

func (t *tally) note(hasRow, isMember, isSurplus bool) {
	if hasRow {
		t.rows++
	}
	switch {
	case isMember && hasRow:
		t.confirmed++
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
func figuresOf(pending []audience.Pending, title int) *audience.Pending {
	if pending == nil {
		return nil
	}
	return &pending[title]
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
	withoutLag := make([]audience.Pending, len(s.Expr.Titles))
	for i, title := range s.Expr.Titles {
		withoutLag[i].Members = s.Sizes[title]
	}
	if s.differing(withoutLag) == nil {
		return nil
	}
	pending, err := s.pending(ctx)
	// A stream whose users are all checked, and whose size can be compared as of its start, is not broken off for this.
	if err != nil && s.atStart == nil {
		return fmt.Errorf("the list could not be checked against the cluster: %w", err)
	}
	if titles := s.differing(pending); titles != nil {
		s.Auditor.Differs(ctx, titles)
		return ErrDiffers
	}
	return nil
}

func (s *selection) differing(atEnd []audience.Pending) (titles []string) {
	for i, title := range s.Expr.Titles {
		if s.tallies[i].differs(figuresOf(s.atStart, i), figuresOf(atEnd, i)) {
			titles = append(titles, title)
		}
	}
	return titles
}

// countedRowsMax bounds the rows that the end of a list counts, so that PostgreSQL takes no more than a few seconds.
const countedRowsMax = 2_000_000

// completeTallies marks the tallies of the cover as whole. A list that began after an ID first counts the rows before it, and
// takes them for confirmed. So the last of a series of pages finds out what a download would, provided that every page has
// refused surplus rows.
func (s *selection) completeTallies(ctx context.Context) error {
	cover, excluded := s.cover(), s.Expr.Excluded()
	for i, title := range s.Expr.Titles {
		s.tallies[i].surplusIsHarmless = s.After == "" && !slices.Contains(excluded, title)
	}
	if s.After != "" && s.rowsOf(cover) > countedRowsMax {
		return nil
	}
	for _, title := range cover {
		t := &s.tallies[slices.Index(s.Expr.Titles, title)]
		if s.After != "" {
			var earlier int64
			sql := `SELECT count(*) FROM users WHERE segment = $1 AND id || '' <= $2::text AND ` + s.table.Unexpired(`to_timestamp($3::bigint)`)
			if err := s.tx.QueryRow(ctx, sql, pgx.QueryExecModeExec, title, s.After, s.horizon).Scan(&earlier); err != nil {
				return fmt.Errorf("counting the rows of earlier pages: %w", err)
			}
			t.rows += earlier
			t.confirmed += earlier
		}
		t.whole = true
	}
	return nil
}
