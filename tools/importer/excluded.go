package importer

import (
	"context"
	"fmt"
	"slices"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/tools/display"
)

// unlisted is the error of a round of [Sync] that has not got the whole list of its audience.
type unlisted struct{ error }

func (u unlisted) Unwrap() error { return u.error }

// takeOutExcluded removes those members of a segment whom an audience excludes, as memory has it. So an opt-out does not wait
// for a list that is whole. It returns the end of a sentence about the outcome.
func (m *importer) takeOutExcluded(ctx context.Context, e audience.Expr, title string) string {
	var ids []string
	var removed int64
	flush := func() error {
		n, err := m.removeExcluded(ctx, e, title, ids)
		ids, removed = ids[:0], removed+n
		return err
	}
	var err error
	for id, failure := range m.headcount.AllMembers(ctx, client.Quote(title), client.Linearizable()) {
		if ids, err = append(ids, id), failure; err == nil && len(ids) == importRecordsMax {
			err = flush()
		}
		if err != nil {
			break
		}
	}
	if err == nil {
		err = flush()
	}
	if err != nil {
		return fmt.Sprintf("and the segment may still have users whom the audience excludes: %v", err)
	}
	if removed == 0 {
		return fmt.Sprintf("and nobody was taken out, so %q is as it was", title)
	}
	return fmt.Sprintf("and the segment has lost %s whom the audience excludes", display.Counted(removed, "user"))
}

func (m *importer) removeExcluded(ctx context.Context, e audience.Expr, title string, ids []string) (removed int64, _ error) {
	users, err := m.headcount.Users(ctx, ids, client.Linearizable())
	if err != nil {
		return 0, err
	}
	var removals []client.Change
	excluded := e.Excluded()
	for _, user := range users {
		isIn := func(title string) bool {
			return slices.ContainsFunc(user.Segments, func(s client.UserSegment) bool { return s.Title == title })
		}
		if slices.ContainsFunc(excluded, isIn) && !e.Root.Includes(func(number int) bool { return isIn(e.Titles[number]) }) {
			removals = append(removals, client.Change{Membership: client.Membership{ID: user.ID, Segment: title}, Remove: true})
		}
	}
	result, err := m.headcount.WriteAll(ctx, slices.Values(removals))
	return result.Deleted, err
}
