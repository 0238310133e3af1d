package export

import (
	"context"
	"fmt"
	"io"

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
	m.version = latest
	return replaced, err
}

func (m *memory) Withheld(users int) { m.withheld += users }

func (m *memory) report(out io.Writer) {
	if m.withheld == 0 {
		return
	}
	fmt.Fprintf(out, "left out %s whom PostgreSQL still lists, but the cluster excludes\n", display.Counted(m.withheld, "user"))
}
