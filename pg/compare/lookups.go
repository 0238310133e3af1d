package compare

import (
	"context"
	"errors"
	"slices"

	"headcount/internal/record"
)

const lookupUsers = 1000

// Lookups looks up any number of users, in requests that the cluster accepts.
type Lookups struct {
	Rows func(ctx context.Context, ids []string, latest bool) ([]Row, error) // see [Cluster]

	halved int // requests have lookupUsers>>halved users: fewer while users are in many segments
}

// Each calls visit for each membership of some users, whose IDs are in order. An invalid ID has none.
func (l *Lookups) Each(ctx context.Context, ids []string, latest bool, visit func(Row)) error {
	ids = slices.DeleteFunc(slices.Compact(slices.Clone(ids)), func(id string) bool { return record.CheckName([]byte(id)) != "" })
	for len(ids) > 0 {
		some := ids[:min(len(ids), lookupUsers>>l.halved)]
		rows, err := l.Rows(ctx, some, latest)
		if errors.Is(err, ErrTooMany) && len(some) > 1 {
			l.halved++
			continue
		} else if err != nil {
			return err
		}
		for _, r := range rows {
			visit(r)
		}
		ids = ids[len(some):]
		if len(rows) < PageRows {
			l.halved = max(0, l.halved-1)
		}
	}
	return nil
}
