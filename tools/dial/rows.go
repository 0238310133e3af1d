package dial

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"headcount/client"
	"headcount/pg/compare"
)

// Rows returns a function that looks up memberships through the HTTP API, for an implementation of [compare.Cluster].
func Rows(headcount *client.Client) func(ctx context.Context, ids []string, latest bool) ([]compare.Row, error) {
	return func(ctx context.Context, ids []string, latest bool) (rows []compare.Row, _ error) {
		var options []client.ReadOption
		if latest {
			options = append(options, client.Linearizable())
		}
		users, err := headcount.Users(ctx, ids, options...)
		if p, ok := errors.AsType[*client.Problem](err); ok && p.Status == http.StatusBadRequest {
			return nil, fmt.Errorf("%w: %w", compare.ErrTooMany, err)
		}
		for _, user := range users {
			for _, s := range user.Segments {
				rows = append(rows, compare.Row{ID: user.ID, Segment: s.Title, Expiry: int64(s.Expiry)})
			}
		}
		return rows, err
	}
}
