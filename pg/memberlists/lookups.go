package memberlists

import (
	"context"
	"slices"

	"headcount/internal/audience"
	"headcount/pg/compare"
)

// ByLookups answers [Memory.Holdings] with ordinary lookups of users, which the API and nodes of every release offer.
func ByLookups(ctx context.Context, cluster *compare.Lookups, ids [][]byte, titles []string, horizon int64) (audience.Holdings, error) {
	names, users := make([]string, len(ids)), make(map[string]int, len(ids))
	for user, id := range ids {
		names[user] = string(id)
		users[names[user]] = user
	}
	held := audience.NewHoldings(len(ids), len(titles))
	err := cluster.Each(ctx, names, true, func(r compare.Row) {
		user, asked := users[r.ID]
		if title := slices.Index(titles, r.Segment); asked && title >= 0 {
			held.Add(user, title, r.Expiry > horizon)
		}
	})
	return held, err
}
