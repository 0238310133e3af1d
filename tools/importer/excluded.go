package importer

import (
	"context"
	"fmt"
	"slices"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/tools/dial"
	"headcount/tools/display"
)

// unlisted is the error of a round of [Sync] that has not got the whole list of its audience.
type unlisted struct{ error }

func (u unlisted) Unwrap() error { return u.error }

// unlistedError adds to the cause of a failed round what [importer.takeOutExcluded] has then done to the segment.
func unlistedError(cause error, title string, removed int64, failure error) error {
	switch {
	case failure != nil:
		return fmt.Errorf("%w; nobody was added to %q, and the segment may still have users whom the audience excludes: %v", cause, title, failure)
	case removed == 0:
		return fmt.Errorf("%w; nobody was added to %q, and nobody was taken out, so %[2]q is as it was", cause, title)
	}
	return fmt.Errorf("%w; nobody was added to %q, and the segment has lost %s whom the audience excludes", cause, title, display.Counted(removed, "user"))
}

// takeOutExcluded removes those members of a segment whom an audience excludes, as memory has it. So an opt-out does not wait
// for a list that is whole.
func (m *importer) takeOutExcluded(ctx context.Context, e audience.Expr, title string) (removed int64, _ error) {
	var ids []string
	flush := func() error {
		n, err := m.removeExcluded(ctx, e, title, ids)
		removed += n
		ids = ids[:0]
		return err
	}
	for id, err := range m.headcount.AllMembers(ctx, client.Quote(title), client.AllowIncomplete()) {
		if err != nil {
			return removed, err
		}
		ids = append(ids, id)
		if len(ids) < importRecordsMax {
			continue
		}
		if err := flush(); err != nil {
			return removed, err
		}
	}
	err := flush()
	return removed, err
}

func (m *importer) removeExcluded(ctx context.Context, e audience.Expr, title string, ids []string) (removed int64, _ error) {
	held, err := dial.Holdings(ctx, m.headcount, ids, e, 0)
	if err != nil {
		return 0, err
	}
	var removals []client.Change
	excluded := e.Excluded()
	for user, id := range ids {
		isIn := func(operand int) bool { return held.Has(user, operand) }
		isExcluded := slices.ContainsFunc(excluded, func(o audience.Operand) bool { return isIn(slices.Index(e.Operands, o)) })
		if isExcluded && !e.Root.Includes(isIn) {
			removals = append(removals, client.Change{Membership: client.Membership{ID: id, Segment: title}, Remove: true})
		}
	}
	result, err := m.headcount.WriteAll(ctx, slices.Values(removals))
	return result.Deleted, err
}
