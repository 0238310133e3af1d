package fsm

import (
	"context"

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
