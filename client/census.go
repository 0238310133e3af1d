package client

import (
	"context"
	"strconv"
	"strings"
)

// Census holds the counts that a snapshot of the PostgreSQL table must match while the cluster is being written.
type Census struct {
	At            UnixSeconds         `json:"at"`            // the instant beyond which a membership must last to be counted
	BucketSeconds int64               `json:"bucketSeconds"` // the bucket width, to which expiries are rounded up
	Indexes       []uint64            `json:"indexes"`       // the log index at which each shard was counted
	Counts        map[string]int64    `json:"counts"`        // the members by title, except the memberships in Written
	Written       map[string][]string `json:"written"`       // by user ID, the titles that were written after the cursors; "" is all
	Changed       []string            `json:"changed"`       // the titles that were emptied or replaced after the cursors
}

// Census returns the counts that a snapshot of the table in PostgreSQL should have, so that the two can be compared while
// writes go on, as `headcount verify` does. The token needs the role operate.
//
// The argument cursors says, for each shard, up to which log index the snapshot has the writes; the Indexes of an earlier
// census can serve as cursors. Memberships that were written after the cursors are not in Counts, and are named in Written.
// With nil cursors, Counts includes all memberships.
func (c *Client) Census(ctx context.Context, cursors []uint64) (census Census, err error) {
	texts := make([]string, len(cursors))
	for shard, cursor := range cursors {
		texts[shard] = strconv.FormatUint(cursor, 10)
	}
	err = c.ask(ctx, request{doing: "get the counts that a snapshot of PostgreSQL must have", path: "/cluster/census"}, map[string]string{"cursors": strings.Join(texts, ",")}, &census)
	return census, err
}
