package fsm

import (
	"context"
	"errors"
	"slices"

	"headcount/internal/audience"
)

// OverlapTitlesMax bounds the segments of one [Machine.Overlap].
const OverlapTitlesMax = 8

// ErrOverlapBusy means that the count of an overlap or an audience was abandoned, because concurrent writes made it need too
// much memory. The caller may try again.
var ErrOverlapBusy = errors.New("too much is being written to count an overlap or an audience now")

// Overlap holds the sizes of some segments, of their intersection and of their union, at one log index.
type Overlap struct {
	Index        uint64  // the log index at which the users were counted
	Segments     []int64 // the size of each segment, in the order of the titles
	Intersection int64   // users who are in all of the segments
	Union        int64   // users who are in any of the segments
}

// Overlap counts the users in each of the given segments, in all of them, and in any of them. It takes from 2 to
// [OverlapTitlesMax] distinct titles. It reads the live memberships at one log index, without holding up Apply. A segment that
// does not exist counts as empty. [Machine.Counts] explains the argument now.
//
// Overlap returns ctx's error soon after ctx ends, and may return [ErrOverlapBusy].
func (m *Machine) Overlap(ctx context.Context, now int64, titles []string) (Overlap, error) {
	if len(titles) == 0 {
		return Overlap{Index: m.Index()}, nil
	}
	s := m.beginScan(now, now, audience.NewMatcher(audience.Segments(titles...)), false, overlapTerms)
	if err := s.run(ctx); err != nil {
		return Overlap{}, err
	}
	return Overlap{Index: s.index, Segments: s.sizes, Intersection: s.users[0], Union: slices.Max(s.sizes) + s.users[1]}, nil
}

// IsQuickOverlap reports whether [Machine.Overlap] would read only the users of small segments.
func (m *Machine) IsQuickOverlap(titles []string) bool {
	return len(titles) == 0 || m.isQuick(audience.NewMatcher(audience.Segments(titles...)), overlapTerms)
}

// overlapTerms returns the intersection of segments with these sizes, and their union without the largest. Neither
// needs a scan of the whole table if only one segment is large.
func overlapTerms(sizes []int64) []audience.Term {
	all := make([]audience.Term, len(sizes))
	for i := range all {
		all[i] = audience.Term{Op: audience.Member, Operand: i}
	}
	largest := slices.Index(sizes, slices.Max(sizes))
	others := audience.Term{Op: audience.Or, Args: slices.Delete(slices.Clone(all), largest, largest+1)}
	notLargest := audience.Term{Op: audience.Not, Args: all[largest : largest+1]}
	return []audience.Term{{Op: audience.And, Args: all}, {Op: audience.And, Args: []audience.Term{others, notLargest}}}
}
