package tools

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"headcount/client"
	"headcount/fsm"
)

// discardTimeout bounds the tidying up after an import that failed or was interrupted.
const discardTimeout = 10 * time.Second

// drafts are the titles under which new lists are written, by the titles that they are to replace.
type drafts map[string]string

// of returns the draft of a title. It begins like the title, and no other import has it.
func (d drafts) of(title string) string {
	if d[title] == "" {
		suffix := ".new-" + rand.Text()[:8]
		d[title] = strings.ToValidUTF8(title[:min(len(title), fsm.NameBytesMax-len(suffix))], "") + suffix
	}
	return d[title]
}

// replace puts the drafts in place if they are complete, and discards them otherwise. failed is why the
// source was not read to its end.
func (m *importer) replace(ctx context.Context, failed error) (err error) {
	defer func() { err = errors.Join(err, m.discard(ctx)) }()
	if failed == nil {
		failed = m.checkDrafts()
	}
	if failed != nil {
		return fmt.Errorf("%w; nothing was replaced", failed)
	}
	for _, title := range slices.Sorted(maps.Keys(m.drafts)) {
		_, err := m.headcount.Replace(ctx, title, m.drafts[title])
		if !errors.Is(err, client.ErrNotApplied) {
			delete(m.drafts, title) // to empty it while shards rename it would leave a part of the list
		}
		var problem *client.Problem
		doneBefore := errors.Is(err, client.ErrUnknown) && errors.As(err, &problem) && problem.Status == http.StatusNotFound
		if err != nil && !doneBefore {
			return fmt.Errorf("%w; what is listed above was replaced", err)
		}
		fmt.Fprintf(m.o.Out, "replaced %q\n", title)
	}
	return nil
}

// checkDrafts says why the drafts should not replace their segments.
func (m *importer) checkDrafts() error {
	if m.refused > 0 {
		return fmt.Errorf("refused records: %d", m.refused)
	}
	for title := range m.drafts {
		if !m.peopled[title] {
			return fmt.Errorf("nobody would be left in %q: headcount empty is for that", title)
		}
	}
	if m.total.Created+m.total.Renewed+m.total.Unchanged == 0 {
		return errors.New("nobody would be left: headcount empty SEGMENT is for that")
	}
	return nil
}

func (m *importer) discard(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	for _, draft := range m.drafts {
		if _, err := m.headcount.Empty(ctx, draft); err != nil {
			return fmt.Errorf("remove the unfinished lists, named like %q, with headcount empty: %w", draft, err)
		}
	}
	return nil
}
