package fsm

import (
	"context"
	"time"

	"headcount/internal/audience"
)

// Audience counts an audience among the memberships as they are at one index, without holding up Apply. A segment that
// does not exist is empty. q.Now is as for [Machine.Counts].
//
// It returns ctx's error soon after ctx ends, and may return [ErrOverlapBusy].
func (m *Machine) Audience(ctx context.Context, q audience.Query) (audience.Result, error) {
	s := m.beginScan(q.Now, q.At, q.Expr.Titles, q.Rank, func([]int64) []audience.Term { return []audience.Term{q.Expr.Root} })
	if err := s.run(ctx); err != nil {
		return audience.Result{}, err
	}
	result := audience.Result{Users: s.users[0], Sizes: s.sizes}
	if q.Rank {
		result.Segments = make(map[string]int64)
		for number, title := range s.titles {
			if title != "" && s.counts[number] > 0 {
				result.Segments[title] = s.counts[number]
			}
		}
	}
	return result, nil
}

// IsQuickAudience reports whether [Machine.Audience] would read only the users of small segments.
func (m *Machine) IsQuickAudience(e audience.Expr) bool {
	return m.isQuick(e.Titles, func([]int64) []audience.Term { return []audience.Term{e.Root} })
}

// Audiences counts many terms over the same titles in one scan, and fails as [Machine.Audience] does. known is the
// Content of an earlier result for them. If that has not changed, nothing is scanned, and the result has no counts.
func (m *Machine) Audiences(ctx context.Context, now int64, titles []string, terms []audience.Term, known uint64) (_ audience.Pass, at Shape, _ error) {
	s := m.beginScan(now, 0, titles, false, func([]int64) []audience.Term {
		at = m.Shape() // under the lock, so it is that of the views
		return terms
	})
	if s.content == known {
		for _, p := range s.parts {
			p.view.close()
		}
		return audience.Pass{Content: known}, at, nil
	}
	if err := s.run(ctx); err != nil {
		return audience.Pass{}, at, err
	}
	return audience.Pass{Users: s.users, Sizes: s.sizes, Content: s.content, Worked: time.Duration(s.worked.Load())}, at, nil
}
