package compare

import (
	"context"
	"maps"
	"slices"
	"time"

	"headcount/internal/draft"
	"headcount/internal/wait"
)

func (c *comparison) compareCounts(ctx context.Context) error {
	for round, deadline := 1, time.Now().Add(c.Wait); ; round++ {
		isLast := func() bool { return round >= c.Rounds && time.Now().After(deadline) }
		counted := false
		err := c.look(ctx, nothing, func(s Snapshot) error {
			if round > 1 && !isLast() && c.awaitsOnlyChanged() {
				return nil // counting reads the whole table, and would decide nothing
			}
			table, err := c.count(ctx, s)
			if err == nil {
				c.judge(table, round == 1)
				counted = true
			}
			return err
		})
		switch {
		case err != nil:
			return err
		case c.Titles(Undecided) == nil, counted && isLast():
			return nil
		case c.KeepWaiting != nil && c.awaitsOnlyChanged() && !c.KeepWaiting(c.Result):
			return nil
		}
		wait.Pause(ctx, roundPause)
	}
}

// awaitsOnlyChanged reports whether all undecided segments are in [Census.Changed]. One that differed in the last count
// does not qualify, because judge must end its run of differing rounds.
func (c *comparison) awaitsOnlyChanged() bool {
	changed := setOf(c.census.Changed)
	for title, s := range c.Segments {
		if s.Verdict == Undecided && (s.differed > 0 || !changed[title]) {
			return false
		}
	}
	return true
}

func setOf(titles []string) map[string]bool {
	set := make(map[string]bool, len(titles))
	for _, title := range titles {
		set[title] = true
	}
	return set
}

// count counts a snapshot as the census has counted the cluster.
func (c *comparison) count(ctx context.Context, s Snapshot) (map[string]int64, error) {
	counts, err := s.Counts(ctx, c.census.At)
	if err != nil || len(c.census.Written) == 0 {
		return counts, err
	}
	rows, err := s.Rows(ctx, slices.Collect(maps.Keys(c.census.Written)))
	for _, r := range rows {
		if r.Expiry > c.census.At && c.census.hasWritten(r) {
			counts[r.Segment]--
		}
	}
	return counts, err
}

// judge takes the counts of one round. A verdict is final. Segments that come after the first round are left out,
// because a job that replaces one list after another has a new draft on its way in each.
func (c *comparison) judge(table map[string]int64, first bool) {
	titles := maps.Clone(table)
	maps.Copy(titles, c.census.Counts)
	maps.DeleteFunc(titles, func(title string, _ int64) bool { return draft.OfClient(title) }) // a large one has no rows
	maps.DeleteFunc(c.Segments, func(title string, s *Segment) bool {
		_, exists := titles[title]
		return !exists && s.Verdict == Undecided // it has gone from both sides
	})
	unsteady := setOf(slices.Concat(c.census.Changed, c.census.Moving))
	c.At = c.census.At
	for title := range titles {
		s := c.Segments[title]
		if s == nil && !first {
			continue
		} else if s == nil {
			s = new(Segment)
			c.Segments[title] = s
		}
		switch s.Cluster, s.Table = c.census.Counts[title], table[title]; {
		case s.Verdict != Undecided:
		case s.Cluster == s.Table && !unsteady[title]:
			s.Verdict = Equal
		case unsteady[title] || c.census.Behind:
			s.differed = 0
		default:
			if s.differed++; s.differed == c.Rounds {
				s.Verdict = Different
			}
		}
	}
}
