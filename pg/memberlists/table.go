package memberlists

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"headcount/internal/audience"
	"headcount/internal/draft"
	"headcount/pg/compare"
)

// Table checks all rows of one snapshot against the cluster's memory, by the rules of a list. Call [Table.Check] for each batch of
// rows, and then [Table.Audit].
type Table struct {
	view    View
	horizon int64 // see [selection]

	tallies  map[string]*tally
	atStart  map[string]*audience.Pending
	withheld map[string]int // by title
}

// NewTable begins the check of a snapshot that has been taken. Of the view it needs the time, the sizes of all segments and
// the Auditor.
func NewTable(ctx context.Context, v View) (_ *Table, err error) {
	t := &Table{view: v, horizon: v.horizonAt(v.Now()), tallies: map[string]*tally{}, withheld: map[string]int{}}
	for title := range v.Sizes {
		if !draft.OfClient(title) { // its rows are no memberships yet
			t.tallies[title] = &tally{whole: true}
		}
	}
	t.atStart, err = t.pending(ctx)
	return t, err
}

// Check calls take for each row that the cluster confirms, and for each that has expired, which it cannot confirm. held is the
// answer of [compare.Cluster.Expiries] for the rows, with all acknowledged writes.
func (t *Table) Check(rows []compare.Row, held []int64, take func(r compare.Row, confirmed bool) error) error {
	now := t.view.Now()
	for i, r := range rows {
		found := t.tallies[r.Segment]
		if found == nil { // the segment is newer than the sizes, or has no members
			found = new(tally)
			t.tallies[r.Segment] = found
		}
		isMember := held[i] > 0
		var lasting int64
		if r.Expiry > t.horizon {
			lasting = 1
		}
		found.note(lasting, held[i] > t.horizon, !isMember && r.Expiry > now+expirySlack)
		if !isMember && r.Expiry > now {
			t.withheld[r.Segment]++
		} else if err := take(r, isMember); err != nil {
			return err
		}
	}
	return nil
}

// Withheld returns how many unexpired rows the cluster has not confirmed.
func (t *Table) Withheld() (rows int) {
	for _, n := range t.withheld {
		rows += n
	}
	return rows
}

// Audit returns an [ErrIncomplete] if the rows that were taken may lack memberships. withExpired says that the caller has used the
// unconfirmed rows, so that a surplus row is a difference too: an erasure may be lost. replaced reports whether a segment may have
// been emptied or replaced since the snapshot.
func (t *Table) Audit(ctx context.Context, withExpired bool, replaced func(ctx context.Context, title string) (bool, error)) error {
	atEnd, err := t.pending(ctx)
	if err != nil {
		return err
	}
	for _, title := range slices.Sorted(maps.Keys(t.tallies)) {
		end, found := atEnd[title], t.tallies[title]
		if found.surplusIsHarmless = !withExpired; found.differs(t.atStart[title], end) {
			return fmt.Errorf("segment %q: %w", title, ErrDiffers)
		}
		if t.withheld[title] == 0 {
			continue // so its rows are the snapshot's own, whatever has happened since
		}
		rewritten := end != nil && end.Rewritten
		if end == nil { // too much was written meanwhile to count it
			if rewritten, err = replaced(ctx, title); err != nil {
				return fmt.Errorf("the rows could not be checked against the cluster: %w", err)
			}
		}
		if rewritten {
			return incomplete(fmt.Sprintf("the segment %q was emptied or replaced while it was read: export again", title))
		}
	}
	return nil
}

func (t *Table) pending(ctx context.Context) (map[string]*audience.Pending, error) {
	titles := slices.Collect(maps.Keys(t.tallies))
	pending, err := t.view.Auditor.Pending(ctx, audience.Segments(titles...), t.horizon, PendingOfStream)
	if err != nil {
		return nil, fmt.Errorf("the rows could not be checked against the cluster: %w", err)
	}
	byTitle := make(map[string]*audience.Pending, len(titles))
	for i, title := range titles {
		byTitle[title] = figuresOf(pending, i)
	}
	return byTitle, nil
}
