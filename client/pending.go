package client

import (
	"context"
	"maps"
	"slices"
)

// pendingSegmentsMax is how many segments a node takes in one request.
const pendingSegmentsMax = 1000

// Pending holds the size of a segment, and counts the writes to it after a version.
type Pending struct {
	UsersCount uint64 `json:"usersCount"` // the members whose memberships last beyond the horizon
	Additions  uint64 `json:"additions"`  // with renewals
	Removals   uint64 `json:"removals"`   // with the erasures of any users
	Replaced   bool   `json:"replaced"`   // the segment was emptied or replaced
}

// PendingSince returns figures that bound how far a snapshot of PostgreSQL which includes version v may differ from some segments.
// Each is given, and is a key of the result, as [Quote] or [Category] returns it. A category has the sums of its segments. horizon
// should be the end of a bucket. Segments about which the cluster cannot tell any more are left out.
func (c *Client) PendingSince(ctx context.Context, segments []string, v Version, horizon UnixSeconds) (map[string]Pending, error) {
	r := request{doing: "count the writes since a version", path: "/copy/pending"}.with([]ReadOption{AtLeast(v)})
	all := make(map[string]Pending, len(segments))
	for some := range slices.Chunk(segments, pendingSegmentsMax) {
		var reply struct{ Segments map[string]Pending }
		if err := c.ask(ctx, r, map[string]any{"segments": some, "horizon": int64(horizon)}, &reply); err != nil {
			return nil, err
		}
		maps.Copy(all, reply.Segments)
	}
	return all, nil
}
