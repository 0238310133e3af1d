package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"headcount/client"
	"headcount/tools/display"
)

// largeLoss is the percentage beyond which a replacement warns, unless [Options.MaxShrink] says what is too much.
const largeLoss = 25

// change is what a replacement does to the count of a segment.
type change struct {
	title         string
	before, after uint64
}

func (c change) lost() uint64 { return c.before - min(c.before, c.after) }

func (c change) exceeds(percent float64) bool {
	return float64(100*c.lost()) > percent*float64(c.before)
}

// losses is what the replacements of an import have done to the counts.
type losses struct {
	uncounted bool // the token may not read them
	shrunk    int  // segments with a large loss
	worst     change
}

// compare returns how a segment would change, and fails if that is beyond [Options.MaxShrink].
func (m *importer) compare(ctx context.Context, title string, countNew func() (uint64, error)) (c change, err error) {
	if c.title = title; m.uncounted {
		return c, nil
	}
	if c.before, err = m.headcount.Count(ctx, title, client.Linearizable()); err == nil {
		c.after, err = countNew()
	}
	problem, _ := errors.AsType[*client.Problem](err)
	switch forbidden := problem != nil && problem.Status == http.StatusForbidden; {
	case forbidden && m.o.MaxShrink == nil:
		m.uncounted, err = true, nil
	case forbidden:
		err = fmt.Errorf("--max-shrink needs a token that may read the segments too: %w", err)
	case err == nil && m.o.MaxShrink != nil && c.exceeds(*m.o.MaxShrink):
		err = fmt.Errorf("%q would go from %s to %d, and --max-shrink allows a loss of %g%%: check that the list is complete, or allow more",
			title, display.Counted(int64(c.before), "member"), c.after, *m.o.MaxShrink)
	}
	return c, err
}

func (m *importer) tellReplaced(c change) {
	if m.uncounted {
		m.say("replaced %q", c.title)
		return
	}
	m.say("replaced %q: %s before, %d now", c.title, display.Counted(int64(c.before), "member"), c.after)
	if m.o.MaxShrink == nil && c.exceeds(largeLoss) {
		if m.shrunk++; c.lost() > m.worst.lost() {
			m.worst = c
		}
	}
}

func (m *importer) tellLosses() {
	switch {
	case m.uncounted:
		m.say("the old and new counts were not compared, because the token lacks the role read")
	case m.shrunk > 0:
		m.say("warning: %s shrank by more than %d%%, such as %q from %d members to %d: if the input was cut off, import the complete list; --max-shrink %[2]d%% refuses such input",
			display.Counted(m.shrunk, "segment"), largeLoss, m.worst.title, m.worst.before, m.worst.after)
	case m.o.DryRun && m.o.MaxShrink != nil:
		m.say("--max-shrink was not checked, because a dry run does not compare the counts")
	}
}
