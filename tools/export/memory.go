package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/pg/compare"
	"headcount/pg/memberlists"
	"headcount/tools/dial"
	"headcount/tools/display"
)

// memory is the cluster as a [memberlists.Memory], through its API.
type memory struct {
	headcount  *client.Client
	expression audience.Expr
	lookups    compare.Lookups
	version    client.Version // of the last answer to Replaced
	unanswered bool           // a node of an earlier release, or a proxy, does not know that question
	withheld   int
}

func newMemory(headcount *client.Client, e audience.Expr) *memory {
	return &memory{headcount: headcount, expression: e, lookups: compare.Lookups{Rows: dial.Rows(headcount)}}
}

func (m *memory) Holdings(ctx context.Context, ids [][]byte, horizon int64) (audience.Holdings, error) {
	return memberlists.ByLookups(ctx, &m.lookups, ids, m.expression.Titles, horizon)
}

// Replaced reports whether a segment of the expression was emptied or replaced since the previous call of Replaced. The
// first call must therefore come before the wait for PostgreSQL to catch up.
func (m *memory) Replaced(ctx context.Context) (bool, error) {
	replaced, latest, err := m.headcount.ReplacedSince(ctx, m.expression.String(), m.version)
	if p, ok := errors.AsType[*client.Problem](err); ok && (p.Status == http.StatusNotFound || p.Status == http.StatusForbidden) {
		m.unanswered = true
		return false, nil
	}
	m.version = latest
	return replaced, err
}

func (m *memory) Withheld(users int) { m.withheld += users }

func (m *memory) report(out io.Writer) {
	if m.withheld == 0 {
		return
	}
	fmt.Fprintf(out, "left out %s whom PostgreSQL still lists, but the cluster excludes\n", display.Counted(m.withheld, "user"))
	if m.unanswered {
		fmt.Fprintln(out, "warning: POST /audience/replaced is not answered, so the export cannot tell whether a segment was replaced while it ran: if one was, export again")
	}
}
