package fsm

import (
	"context"
	"time"

	"headcount/internal/audience"
)

// Audience counts the users who match a query, among the memberships as they are at one log index. It does not hold up Apply.
// A segment that does not exist counts as empty. [Machine.Counts] explains the time q.Now.
//
// Audience returns ctx's error soon after ctx ends, and may return [ErrOverlapBusy].
func (m *Machine) Audience(ctx context.Context, q audience.Query) (audience.Result, error) {
	s := m.beginScan(q.Now, q.At, audience.NewMatcher(q.Expr.Operands), q.Rank, func([]int64) []audience.Term { return []audience.Term{q.Expr.Root} })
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
	return m.isQuick(audience.NewMatcher(e.Operands), func([]int64) []audience.Term { return []audience.Term{e.Root} })
}

// Audiences counts the users of several terms over the same operands in one scan. It also returns the shard's [Shape] at the
// scanned index, and fails as [Machine.Audience] does.
//
// known is the Content of an earlier result for the same terms. If the content has not changed since, nothing is scanned, and
// the result has no counts.
func (m *Machine) Audiences(ctx context.Context, now int64, named *audience.Matcher, terms []audience.Term, known uint64) (_ audience.Pass, at Shape, _ error) {
	s := m.beginScan(now, 0, named, false, func([]int64) []audience.Term {
		at = m.Shape() // under the lock, so the shape matches the views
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
