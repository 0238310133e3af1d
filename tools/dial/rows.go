package dial

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"headcount/client"
	"headcount/internal/audience"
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
	return expiries, explainUnknownPath(err)
}

// Holdings asks which operands of an expression each user is in. Its answer includes all acknowledged writes.
func Holdings(ctx context.Context, headcount *client.Client, ids []string, e audience.Expr, horizon int64) (audience.Holdings, error) {
	held := audience.NewHoldings(len(ids), len(e.Operands))
	bits, err := headcount.SegmentBits(ctx, ids, e.String(), client.UnixSeconds(horizon), client.Linearizable())
	if err != nil {
		return held, explainUnknownPath(err)
	}
	if len(bits) != len(held.Bits) {
		return held, fmt.Errorf("a node has answered with %d bytes for %d users", len(bits), len(ids))
	}
	held.Bits = bits
	return held, nil
}

// explainUnknownPath completes the error of a request that checks rows.
func explainUnknownPath(err error) error {
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Status == http.StatusNotFound {
		return fmt.Errorf("%w; upgrade the nodes to the release of this command, and let proxies pass the paths under /users/lookup/", err)
	}
	return err
}
