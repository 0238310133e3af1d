package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/internal/compare"
	"headcount/internal/roster"
	"headcount/tools/internal/dial"
	"headcount/tools/internal/display"
)

// memory is the cluster as a [roster.Memory], through its API.
type memory struct {
	headcount *client.Client
	titles    []string
	lookups   compare.Lookups
	after     string // the last replacement before the snapshot; "": the node does not tell
	withheld  int
}

// newMemory must be called before the wait for the copy.
func newMemory(ctx context.Context, headcount *client.Client, titles []string) (*memory, error) {
	last, err := headcount.Replacements(ctx, "")
	if isNotOffered(err) {
		err = nil
	}
	return &memory{headcount: headcount, titles: titles, lookups: compare.Lookups{Rows: dial.Rows(headcount)}, after: last.Next}, err
}

// isNotOffered reports whether a node of an earlier release, or a proxy, does not know a request.
func isNotOffered(err error) bool {
	p, ok := errors.AsType[*client.Problem](err)
	return ok && (p.Status == http.StatusNotFound || p.Status == http.StatusForbidden)
}

func (m *memory) Holdings(ctx context.Context, ids [][]byte) (audience.Holdings, error) {
	return roster.ByLookups(ctx, &m.lookups, ids, m.titles)
}

func (m *memory) Replaced(ctx context.Context) (bool, error) {
	since, err := m.headcount.Replacements(ctx, m.after)
	if m.after == "" || isNotOffered(err) {
		m.after = ""
		return false, nil
	} else if err != nil {
		return false, err
	}
	m.after = since.Next
	return !since.Complete || slices.ContainsFunc(m.titles, func(title string) bool { return slices.Contains(since.Titles, title) }), nil
}

func (m *memory) Withheld(users int) { m.withheld += users }

func (m *memory) report(out io.Writer) {
	if m.withheld == 0 {
		return
	}
	fmt.Fprintf(out, "left out %s whom PostgreSQL has, but the cluster excludes\n", display.Counted(m.withheld, "user"))
	if m.after == "" {
		fmt.Fprintln(out, "warning: GET /replacements is not answered, so if a segment was replaced meanwhile, export again")
	}
}
