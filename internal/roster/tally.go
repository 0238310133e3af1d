package roster

import (
	"context"
	"fmt"
	"slices"

	"headcount/internal/audience"
)

// Auditor tells the lag of the copy from a difference, and keeps track of the latter.
type Auditor interface {
	// Pending returns an element for each title of the expression, or nil if rowsMax records of the outboxes do not tell.
	Pending(ctx context.Context, rowsMax int) ([]audience.Pending, error)
	// Differs is told of segments in which PostgreSQL is wrong.
	Differs(ctx context.Context, titles []string)
}

// A list has the outboxes read in proportion to its own work. The minimum is twice what an import is ahead of the copy.
const (
	pendingRowsMin    = 500_000
	pendingRowsPerRow = 10
)

// tally is how the rows that a list has read compare with memory.
type tally struct {
	segments   []segmentTally // by the number of the title
	withheld   int            // users who are in the audience only by their rows
	overlooked int            // and only by memory
}

// segmentTally counts users.
type segmentTally struct {
	confirmed int64 // have a row, and are members
	surplus   int64 // have only the row
	missing   int64 // are members without one, and were found through another segment
}

// note counts one user. A row that ends before the Unix time soon is never surplus.
func (t *tally) note(expiries []int64, isMember func(title int) bool, soon int64) {
	for title, expiry := range expiries {
		switch segment, member := &t.segments[title], isMember(title); {
		case member && expiry > 0:
			segment.confirmed++
		case member:
			segment.missing++
		case expiry > soon:
			segment.surplus++
		}
	}
}

// verdict is what lag does not explain.
type verdict struct {
	differing []string // titles
	short     bool     // the list may lack members for that reason
}

// judge allows each pending write to explain one difference. whole are the titles of which all rows were read.
func (t *tally) judge(titles, whole []string, pending []audience.Pending) (v verdict) {
	for i, p := range pending {
		segment := t.segments[i]
		tooFew := slices.Contains(whole, titles[i]) && p.Members-segment.confirmed > p.Additions
		if !p.Rewritten && (tooFew || segment.missing > p.Additions || segment.surplus > p.Removals) {
			v.differing = append(v.differing, titles[i])
			v.short = v.short || tooFew || t.overlooked > 0
		}
	}
	return v
}

// audit ends a list. Every member is in a segment of the cover, and everybody who has a row there was checked. So a
// complete list needs only the sizes of those segments to know that it lacks nobody, and no count of the audience.
func (s *selection) audit(ctx context.Context) (verdict, error) {
	var whole []string
	if s.After == "" && s.exhausted {
		whole = s.cover()
	}
	withoutLag := make([]audience.Pending, len(s.Expr.Titles))
	rowsMax := pendingRowsMin
	for i, title := range s.Expr.Titles {
		withoutLag[i].Members = s.Sizes[title]
		rowsMax += pendingRowsPerRow * int(s.tally.segments[i].confirmed+s.tally.segments[i].surplus)
	}
	if v := s.tally.judge(s.Expr.Titles, whole, withoutLag); v.differing == nil {
		return v, nil
	}
	pending, err := s.Auditor.Pending(ctx, rowsMax)
	if err != nil {
		return verdict{}, fmt.Errorf("the cluster cannot confirm the list: %w", err)
	}
	if s.tally.withheld > 0 && slices.ContainsFunc(pending, func(p audience.Pending) bool { return p.Rewritten }) {
		return verdict{}, ErrReplaced
	}
	v := s.tally.judge(s.Expr.Titles, whole, pending)
	if v.differing != nil {
		s.Auditor.Differs(ctx, v.differing)
	}
	return v, nil
}
