package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"headcount/client"
	"headcount/tools/display"
)

// Without a limit of the user's own, a replacement may take a quarter from a segment. A small one may lose more, because a few
// users who leave are a large part of it.
const (
	maxShrinkDefault  = 25
	guardedMembersMin = 100
)

// AnyShrink is the limit that allows every replacement, so that no count is needed.
const AnyShrink = 100.0

// ErrShrinks is matched by the error of a replacement that would take too many members from its segment.
var ErrShrinks = errors.New("the loss is too large")

// change is what a replacement does to the count of a segment.
type change struct {
	title         string
	before, after uint64
}

// allowedShrink returns the percentage of its members that a segment may lose. limit is as [Options.MaxShrink].
func allowedShrink(members uint64, limit *float64) float64 {
	switch {
	case limit != nil:
		return *limit
	case members < guardedMembersMin:
		return AnyShrink
	}
	return maxShrinkDefault
}

// CheckShrink fails with [ErrShrinks] if a count would fall by more than a limit, which is as [Options.MaxShrink].
func CheckShrink(title string, before, after uint64, limit *float64) error {
	lost, allowed := before-min(before, after), allowedShrink(before, limit)
	if float64(100*lost) <= allowed*float64(before) {
		return nil
	}
	needed := (100*lost + before - 1) / before
	return fmt.Errorf("%w: %q would go from %s to %d, and --max-shrink allows a loss of %g%%: if that is meant, give --max-shrink %d%%",
		ErrShrinks, title, display.Counted(int64(before), "member"), after, allowed, needed)
}

// ExplainUncounted says what to do if a count that [CheckShrink] needs was forbidden. It returns any other error as it is.
func ExplainUncounted(err error) error {
	if hasStatus(err, http.StatusForbidden) {
		return fmt.Errorf("%w; the loss cannot be checked without the counts: use a token that may read the segment too, or give --max-shrink 100%% to allow any loss", err)
	}
	return err
}

// losses is what an import knows of the counts that it replaces.
type losses struct {
	uncounted bool // the token may not read them
}

func (m *importer) allowsAnyShrink() bool { return m.o.MaxShrink != nil && *m.o.MaxShrink == AnyShrink }

// checkShrinks fails if one of the lists is too short for its segment. With isCheckedAgain, it takes a list's records for distinct
// members if they suffice, because counting those takes as long as reading the source.
func (m *importer) checkShrinks(ctx context.Context, lists *lists, isCheckedAgain bool) error {
	if m.allowsAnyShrink() {
		return nil
	}
	segments, err := m.headcount.Counts(ctx, client.Linearizable())
	if err != nil {
		return ExplainUncounted(err)
	}
	for _, s := range segments {
		if lists.byTitle[s.Title] == nil || allowedShrink(s.UsersCount, m.o.MaxShrink) == AnyShrink {
			continue
		}
		if isCheckedAgain && CheckShrink(s.Title, s.UsersCount, lists.byTitle[s.Title].lasting, m.o.MaxShrink) == nil {
			continue
		}
		after, err := lists.members(s.Title)
		if err != nil {
			return err
		}
		if err := CheckShrink(s.Title, s.UsersCount, after, m.o.MaxShrink); err != nil {
			return err
		}
	}
	return nil
}

// checkShrinksDry is [importer.checkShrinks] for a dry run, which also works without a cluster.
func (m *importer) checkShrinksDry(ctx context.Context, lists *lists) (err error) {
	if !m.limits.areKnown() {
		m.say("no node has answered, so the dry run has not checked by how much the segments would shrink")
		return nil
	}
	if m.headcount, err = m.o.As.Dial(m.o.URL, client.Options{}); err != nil {
		return err
	}
	defer m.headcount.Close()
	return m.checkShrinks(ctx, lists, false)
}

// compare returns how a segment would change if its draft replaced it, and fails if that is beyond [Options.MaxShrink].
func (m *importer) compare(ctx context.Context, title, drafted string) (c change, err error) {
	if c.title = title; m.uncounted {
		return c, nil
	}
	if c.before, err = m.countNow(ctx, title); err == nil {
		c.after, err = m.countNow(ctx, drafted)
	}
	switch {
	case hasStatus(err, http.StatusForbidden) && m.allowsAnyShrink():
		m.uncounted = true
		return c, nil
	case err != nil:
		return c, ExplainUncounted(err)
	}
	return c, CheckShrink(title, c.before, c.after, m.o.MaxShrink)
}

func (m *importer) countNow(ctx context.Context, title string) (uint64, error) {
	return m.headcount.Count(ctx, title, client.Linearizable())
}

func (m *importer) tellReplaced(c change) {
	if m.uncounted {
		m.say("replaced %q", c.title)
		return
	}
	m.say("replaced %q: %s before, %d now", c.title, display.Counted(int64(c.before), "member"), c.after)
}
