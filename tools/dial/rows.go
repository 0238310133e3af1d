package dial

import (
	"context"

	"headcount/client"
	"headcount/pg/compare"
)

// Expiries is [compare.Cluster.Expiries] through the HTTP API. Its answer includes all acknowledged writes.
func Expiries(ctx context.Context, headcount *client.Client, rows []compare.Row) ([]int64, error) {
	asked := make([]client.Membership, len(rows))
	for i, r := range rows {
		asked[i] = client.Membership{ID: r.ID, Segment: r.Segment}
	}
	held, err := headcount.Expiries(ctx, asked, client.Linearizable())
	expiries := make([]int64, len(held))
	for i, expiry := range held {
		expiries[i] = int64(expiry)
	}
	return expiries, err
}
