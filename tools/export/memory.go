package export

import (
	"context"

	"headcount/client"
	"headcount/internal/audience"
	"headcount/pg/pglayout"
	"headcount/tools/dial"
)

// memory is the cluster as a [memberlists.Memory] and a [memberlists.Auditor], through its API.
type memory struct {
	headcount   *client.Client
	incarnation string
	expr        audience.Expr

	version  client.Version // of the last answer to Replaced
	copied   client.Version // that the export has waited for
	cursors  client.Version // of the snapshot; nil if they are not known
	withheld int
}

func newMemory(headcount *client.Client, incarnation string, e audience.Expr) *memory {
	return &memory{headcount: headcount, incarnation: incarnation, expr: e}
}

func (m *memory) Holdings(ctx context.Context, ids [][]byte, horizon int64) (audience.Holdings, error) {
	names := make([]string, len(ids))
	for user, id := range ids {
		names[user] = string(id)
	}
	return dial.Holdings(ctx, m.headcount, names, m.expr, horizon)
}

func (m *memory) Sizes(ctx context.Context, operands audience.Operands) (map[string]int64, error) {
	sizes := make(map[string]int64, len(operands))
	for _, title := range operands.Names(audience.Segment) {
		count, err := m.headcount.Count(ctx, title, client.Linearizable())
		if err != nil {
			return nil, err
		}
		sizes[title] = int64(count)
	}
	for _, prefix := range operands.Names(audience.Category) {
		counts, err := m.headcount.Counts(ctx, client.Prefix(prefix), client.Linearizable())
		if err != nil {
			return nil, err
		}
		for _, c := range counts {
			sizes[c.Title] = int64(c.UsersCount)
		}
	}
	return sizes, nil
}

// Replaced reports whether a segment of the expression was emptied or replaced since the previous call of Replaced. The
// first call must therefore come before the wait for PostgreSQL to catch up.
func (m *memory) Replaced(ctx context.Context) (bool, error) {
	replaced, latest, err := m.headcount.ReplacedSince(ctx, m.expr.String(), m.version)
	m.version = latest
	return replaced, err
}

func (m *memory) Withheld(users int) { m.withheld += users }

// noteCursors takes the cursors that a snapshot has for the cluster of an incarnation. They are later than the version that the
// export has waited for, so fewer writes can excuse a missing row.
func (m *memory) noteCursors(incarnation string, progress pglayout.Progress) {
	if incarnation != m.incarnation {
		return
	}
	m.cursors = client.Version{}
	for shard, at := range progress {
		if at.Reached() > 0 {
			m.cursors[int(shard)] = at.Reached()
		}
	}
}

// snapshot returns the latest version that the snapshot is known to include.
func (m *memory) snapshot() client.Version {
	if len(m.cursors) == 0 {
		return m.copied
	}
	return m.cursors
}

func (m *memory) replacedSinceSnapshot(ctx context.Context, title string) (bool, error) {
	replaced, _, err := m.headcount.ReplacedSince(ctx, client.Quote(title), m.snapshot())
	return replaced, err
}

func (m *memory) Pending(ctx context.Context, operands audience.Operands, horizon int64, _ int) (all []audience.Pending, _ error) {
	texts := make([]string, len(operands))
	for i, o := range operands {
		texts[i] = o.String()
	}
	figures, err := m.headcount.PendingSince(ctx, texts, m.snapshot(), client.UnixSeconds(horizon))
	if err != nil || len(figures) < len(texts) {
		return nil, err
	}
	for _, text := range texts {
		p := figures[text]
		all = append(all, audience.Pending{Members: int64(p.UsersCount), Additions: int64(p.Additions), Removals: int64(p.Removals), Rewritten: p.Replaced})
	}
	return all, nil
}

// Differs raises no finding, because the export may have read another database than the cluster's.
func (m *memory) Differs(context.Context, []string) {}
