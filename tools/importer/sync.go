package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/tools/display"
	"headcount/tools/source"
)

// Sync makes a segment equal to a saved audience, as an import replaces one. Of the options it takes URL, As, Out,
// MaxShrink and WaitForCopy. listing are options for the list of the audience. The members never expire, so those who stay
// cost PostgreSQL nothing. A segment that is equal already is left alone.
//
// The upload begins before the audience is listed, so a user who is erased in between does not come back.
func Sync(ctx context.Context, o Options, name, title string, listing ...client.ReadOption) error {
	o.Replace, o.Segment = true, title
	m, err := dialImporter(o)
	if err != nil {
		return err
	}
	defer m.headcount.Close()
	if err := firstAnswer(ctx, m.headcount, firstAnswerMax); err != nil {
		return err
	}
	saved, err := m.headcount.SavedAudience(ctx, name, client.Linearizable())
	if err != nil {
		return err
	}
	e, err := audience.Parse(saved.Expression)
	if err != nil {
		return fmt.Errorf("reading the expression of %q, which may need a newer release of this command: %w", name, err)
	}
	if err := checkTarget(e, name, title); err != nil {
		return err
	}
	for _, o := range e.Operands {
		if !slices.Contains(e.Excluded(), o) && m.isEmpty(ctx, o) { // the node refuses the list if an excluded one is
			m.say("warning: %s, which the audience names, has no members", o.Phrase())
		}
	}
	if members, equal := isInSync(ctx, o, e, title, listing); equal {
		m.say("%q is already equal to the audience, with %s", title, display.Counted(int64(members), "member"))
		return nil
	}
	return m.run(ctx, func(ctx context.Context) error {
		err := m.sync(ctx, saved.Expression, title, listing)
		if errors.As(err, new(unlisted)) && len(e.Excluded()) > 0 && ctx.Err() == nil {
			removed, failure := m.takeOutExcluded(ctx, e, title)
			return unlistedError(err, title, removed, failure)
		}
		if err != nil && !errors.Is(err, client.ErrUnknown) {
			err = fmt.Errorf("%w; %q is as it was", interrupted(ctx, err), title)
		}
		return err
	})
}

// checkTarget refuses to keep an audience in a segment that it is made from.
func checkTarget(e audience.Expr, name, title string) error {
	for _, o := range e.Operands {
		switch {
		case o.Matches(title) && o.Kind == audience.Category:
			return fmt.Errorf("the audience %q is made from %s, whose segment %q would be overwritten: give --to a title outside it, or narrow the category", name, o.Phrase(), title)
		case o.Matches(title):
			return fmt.Errorf("the audience %q is made from %s, which would be overwritten: give --to another title", name, o.Phrase())
		}
	}
	return nil
}

// isEmpty reports whether a segment or a category is known to have no members.
func (m *importer) isEmpty(ctx context.Context, o audience.Operand) bool {
	switch o.Kind {
	case audience.Segment:
		count, err := m.headcount.Count(ctx, o.Name, client.Linearizable())
		return err == nil && count == 0
	case audience.Category:
		counts, err := m.headcount.Counts(ctx, client.Prefix(o.Name), client.Linearizable())
		return err == nil && !slices.ContainsFunc(counts, func(c client.SegmentCount) bool { return o.Matches(c.Title) })
	}
	return false
}

// comparisonMax is longer than a node lets an audience wait and run.
const comparisonMax = time.Minute

// isInSync reports whether replacing a segment with an audience would change nothing. It needs no ID for
// that. In any doubt it reports false, so that the replacement meets the cause, or repairs it.
func isInSync(ctx context.Context, o Options, e audience.Expr, title string, listing []client.ReadOption) (members uint64, equal bool) {
	headcount, err := o.As.Dial(o.URL, client.Options{AttemptTimeout: comparisonMax}) // it does not retry
	if err != nil {
		return 0, false
	}
	defer headcount.Close()
	segment := client.Quote(title)
	members, err = headcount.Count(ctx, title, client.Linearizable())
	if err != nil || members == 0 {
		return 0, false
	}
	differing, err := headcount.Audience(ctx, fmt.Sprintf("((%s) AND NOT %s) OR (%[2]s AND NOT (%[1]s))", e, segment), client.Linearizable())
	if err != nil || differing.UsersCount > 0 {
		return 0, false
	}
	permanent, err := headcount.Audience(ctx, segment, client.Linearizable(), client.AsOf(client.Never-1))
	if err != nil || permanent.UsersCount != members {
		return 0, false
	}
	return members, isCopyUndoubted(ctx, headcount, e, title, listing)
}

// isCopyUndoubted reports whether a node would list both the audience and the segment, and PostgreSQL has refused none of their writes
// and no erasure.
func isCopyUndoubted(ctx context.Context, headcount *client.Client, e audience.Expr, title string, listing []client.ReadOption) bool {
	_, version, err := headcount.ReplacedSince(ctx, client.Quote(title), nil)
	if err != nil {
		return false
	}
	if _, _, err := headcount.Members(ctx, e.String(), append(slices.Clip(listing), client.Limit(1))...); err != nil { // it waits for the copy
		return false
	}
	const nearlyLastID = "~" // a last page counts the segment's rows, and so finds that one is missing
	if _, _, err := headcount.Members(ctx, client.Quote(title), client.After(nearlyLastID)); err != nil {
		return false
	}
	progress, err := headcount.CopyProgress(ctx, client.AtLeast(version))
	concernsThem := func(q client.QuarantinedSegment) bool {
		return q.Segment == "" || q.Segment == title || e.Operands.Match(q.Segment)
	}
	return err == nil && progress.Stage == client.CopyDone && !slices.ContainsFunc(progress.Quarantined, concernsThem)
}

func (m *importer) sync(ctx context.Context, expression, title string, listing []client.ReadOption) error {
	if err := m.lease.awaitNamed(); err != nil {
		return err
	}
	lists := newLists()
	defer lists.spool.Close()
	record := source.Found{Membership: client.Membership{Segment: title, Expiry: client.Never}, Place: "the list"}
	if err := m.listInto(ctx, lists, expression, record, listing); err != nil {
		return unlisted{err}
	}
	requests, done := lingering(ctx, tidyTimeout)
	defer done()
	err := m.replaceOne(ctx, requests, lists, title, true)
	if err == nil {
		_ = m.tellLater(ctx) // the replacement has checked the upload
	}
	return err
}

// listInto adds a copy of record to lists for each user of an expression. It fails unless the list is whole and right.
func (m *importer) listInto(ctx context.Context, lists *lists, expression string, record source.Found, listing []client.ReadOption) error {
	for id, err := range m.headcount.AllMembers(ctx, expression, append(slices.Clip(listing), client.Linearizable())...) {
		if err != nil {
			return err
		}
		record.ID = id
		if err := lists.add(&record); err != nil {
			return err
		}
	}
	return nil
}
