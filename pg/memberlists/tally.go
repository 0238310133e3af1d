package memberlists

import (
	"context"
	"fmt"
	"slices"

	"headcount/internal/audience"
)

// Auditor distinguishes the lag of the copy from a real difference, and keeps track of the differences.
type Auditor interface {
	// Pending returns an element for each title of the expression, or nil if rowsMax records of the outboxes do not tell.
	Pending(ctx context.Context, horizon int64, rowsMax int) ([]audience.Pending, error)
	// Differs is told of segments in which PostgreSQL is wrong.
	Differs(ctx context.Context, titles []string)
}

// How many records of the outboxes a list may have read, at some tens of nanoseconds each.
const (
	pendingOfPage         = 50_000
	pendingOfCompletePage = 500_000 // twice what an import is ahead of the copy
	pendingOfStream       = 5_000_000
)

func (s *selection) pending(ctx context.Context) ([]audience.Pending, error) {
	rowsMax := pendingOfPage
	if s.Limit == 0 {
		rowsMax = pendingOfStream
	} else if s.isComplete() {
		rowsMax = pendingOfCompletePage
	}
	return s.Auditor.Pending(ctx, s.horizon, rowsMax)
}

func (s *selection) isComplete() bool { return s.After == "" && s.exhausted }

// tally is how the rows that a list has read compare with memory.
type tally struct {
	segments   []segmentTally // by the number of the title
	overlooked int            // users who are in the audience by memory, but not by their rows
}

// segmentTally counts users. Except for surplus, it leaves out what ends by the horizon.
type segmentTally struct {
	rows      int64
	confirmed int64 // have a row, and are members
	missing   int64 // are members without one, and were found through another segment
	surplus   int64 // have an unexpired row, and are no members
}

func (t *segmentTally) note(hasRow, isMember, isSurplus bool) {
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

// verdict is what lag does not explain.
type verdict struct {
	differing []string // titles
	short     bool     // the list may lack members for that reason
}

// audit ends a list. Every member is in a segment of the cover, and everybody who has a row there was checked. So a
// complete list needs only the sizes of those segments to know that it lacks nobody, and no count of the audience.
//
// The renewals during a long stream would excuse as many missing rows, so its sizes are also compared as of its start.
func (s *selection) audit(ctx context.Context) (verdict, error) {
	withoutLag := make([]audience.Pending, len(s.Expr.Titles))
	for i, title := range s.Expr.Titles {
		withoutLag[i].Members = s.Sizes[title]
	}
	if v := s.judge(withoutLag); v.differing == nil {
		return v, nil
	}
	pending, err := s.pending(ctx)
	// A stream whose users are all checked, and whose size can be compared as of its start, is not broken off for this.
	if err != nil && s.atStart == nil {
		return verdict{}, fmt.Errorf("the list could not be checked against the cluster: %w", err)
	}
	v := s.judge(pending)
	if v.differing != nil {
		s.Auditor.Differs(ctx, v.differing)
	}
	return v, nil
}

// judge allows each pending write to explain one difference.
func (s *selection) judge(atEnd []audience.Pending) (v verdict) {
	var whole []string // of which all rows were read
	if s.isComplete() {
		whole = s.cover()
	}
	for i, title := range s.Expr.Titles {
		found := s.tally.segments[i]
		var tooFew, wrong bool
		if s.atStart != nil && !s.atStart[i].Rewritten {
			tooFew = found.rows+s.atStart[i].Additions < s.atStart[i].Members
		}
		if atEnd != nil && !atEnd[i].Rewritten {
			tooFew = tooFew || found.confirmed+atEnd[i].Additions < atEnd[i].Members
			wrong = found.missing > atEnd[i].Additions || found.surplus > atEnd[i].Removals
		}
		tooFew = tooFew && slices.Contains(whole, title)
		if tooFew || wrong {
			v.differing = append(v.differing, title)
			v.short = v.short || tooFew || s.tally.overlooked > 0
		}
	}
	return v
}
