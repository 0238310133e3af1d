package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"headcount/client"
	"headcount/internal/draft"
	"headcount/tools/display"
	"headcount/tools/source"
)

var errNobodyLeft = errors.New("--replace would leave no members")

const adviceEmpty = "if you mean to remove all members of a segment, run headcount empty SEGMENT"

// replace gives each segment of the source its users, and no others.
//
// It first reads and checks the whole source, so that a bad one replaces nothing, and names each title to the upload as soon
// as it meets it. Then it takes one segment after the other, so the cluster needs memory only for the largest.
func (m *importer) replace(ctx context.Context) error {
	began := time.Now()
	lists := newLists()
	defer lists.spool.Close()
	err := m.readAll(ctx, "reading", func(f *source.Found) error {
		if m.read++; m.read%importRecordsMax == 0 {
			m.advance(importRecordsMax)
		}
		known := len(lists.byTitle)
		err := lists.add(f)
		if len(lists.byTitle) > known && f.Segment != m.o.Segment {
			m.lease.titles <- f.Segment
		}
		return err
	})
	m.hideBar()
	titles := lists.spool.Keys()
	if err = m.o.named(interrupted(ctx, err)); err == nil {
		err = m.checkLists(ctx, lists, titles)
	}
	if err != nil {
		m.remarks()
		return fmt.Errorf("%w; nothing was replaced", err)
	}
	m.show(display.NewBar(m.o.Out, "replacing", lists.records), m.pace.describe)
	err = m.replaceAll(ctx, lists, titles)
	m.hideBar()
	m.report(time.Since(began))
	m.warnOfLateTitle()
	if err == nil {
		_ = m.tellLater(ctx) // each replacement has checked the upload
		m.tellOfAbsent(ctx, lists)
	}
	return err
}

// tellOfAbsent names the segments that a source with titles leaves out. It may mean that all their members have left.
func (m *importer) tellOfAbsent(ctx context.Context, lists *lists) {
	if m.o.Segment != "" || m.uncounted {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, tidyTimeout)
	defer cancel()
	counts, _ := m.headcount.Counts(ctx) // the import has succeeded without them
	absent := slices.DeleteFunc(counts, func(c client.SegmentCount) bool { return lists.byTitle[c.Title] != nil || draft.OfClient(c.Title) })
	if len(absent) > 0 {
		m.say("left %s unchanged that the input does not name, such as %q: %s", display.Counted(len(absent), "segment"), absent[0].Title, adviceEmpty)
	}
}

// checkSkipped fails if a segment would keep its members, though the source may say that all have left.
func (m *importer) checkSkipped(lists *lists) error {
	titles := slices.Sorted(maps.Keys(source.ProgressOf(m.o.From).Skipped))
	if titles = slices.DeleteFunc(titles, func(title string) bool { return lists.byTitle[title] != nil }); len(titles) > 0 {
		return fmt.Errorf("--where skips all records of %s, such as %q, whose old members would stay: leave such a segment out with a condition on its title; %s", display.Counted(len(titles), "segment"), titles[0], adviceEmpty)
	}
	return nil
}

// checkLists says why the lists should not replace their segments. It also asks the cluster whether the token may replace
// them, and whether all expiries are within write.lifetime_max. No question leaves anything behind.
func (m *importer) checkLists(ctx context.Context, lists *lists, titles []string) error {
	if m.refused > 0 {
		return fmt.Errorf("refused records: %d", m.refused)
	}
	if err := cmp.Or(lists.checkPeopled(), m.checkSkipped(lists)); err != nil {
		return err
	}
	if err := m.lease.awaitNamed(); err != nil {
		return interrupted(ctx, err)
	}
	if err := m.tryReplacing(ctx, titles[0]); err != nil {
		return err
	}
	// A single list is replaced only after [importer.compare], so it needs no exact count to leave the cluster as it was.
	if err := m.checkShrinks(ctx, lists, len(titles) == 1); err != nil {
		return interrupted(ctx, err)
	}
	if len(titles) == 1 || lists.latest.Expiry == 0 { // a single segment is not replaced either if one of its expiries is refused
		return nil
	}
	return m.tryExpiry(ctx, lists.latest)
}

// replaceAll replaces the segments in order. Its error says which were replaced.
func (m *importer) replaceAll(ctx context.Context, lists *lists, titles []string) error {
	requests, done := lingering(ctx, tidyTimeout)
	defer done()
	var deserted []string // because of errNobodyLeft
	replaced, refused := 0, 0
	for _, title := range titles {
		switch err := m.replaceOne(ctx, requests, lists, title, false); {
		case err == nil:
			replaced++
		case errors.Is(err, errNobodyLeft):
			deserted = append(deserted, title)
		case hasStatus(err, http.StatusConflict):
			refused++
			problem, _ := errors.AsType[*client.Problem](err)
			m.say("not replaced: %s", problem.Detail)
		case replaced == 0:
			return fmt.Errorf("%w; stopped at %q, and nothing was replaced before it", err, title)
		default:
			return fmt.Errorf("%w; stopped at %q: %d of %d segments were replaced, as listed above, and the segments whose titles sort after it are unchanged: start the import again to replace all",
				err, title, replaced, len(titles))
		}
	}
	if len(deserted) > 0 {
		return fmt.Errorf("%w in %s, such as %q, whose users are all suppressed, expired or removed: %s; the other %d were replaced",
			errNobodyLeft, display.Counted(len(deserted), "segment"), deserted[0], adviceEmpty, replaced)
	}
	if refused > 0 {
		return fmt.Errorf("the cluster has refused to replace %s of %d, as listed above", display.Counted(refused, "segment"), len(titles))
	}
	return nil
}
