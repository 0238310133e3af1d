package client

import (
	"context"
	"strconv"
	"strings"
)

// Census is what a snapshot of a table must have, although the cluster is being written.
type Census struct {
	At            UnixSeconds         `json:"at"` // only memberships that last beyond it count
	BucketSeconds int64               `json:"bucketSeconds"`
	Indexes       []uint64            `json:"indexes"` // by shard, the entry that was counted
	Counts        map[string]int64    `json:"counts"`  // by title, without what is Written
	Written       map[string][]string `json:"written"` // by user ID, the titles that were written after the cursors; "" is all
	Changed       []string            `json:"changed"` // the titles that were emptied or replaced after them
}

// Census counts for a snapshot that has the shards' logs up to some cursors, such as the Indexes of an earlier census.
// Without cursors, nothing is left out. It is how headcount verify compares under writes. A token needs the role operate.
func (c *Client) Census(ctx context.Context, cursors []uint64) (census Census, err error) {
	texts := make([]string, len(cursors))
	for shard, cursor := range cursors {
		texts[shard] = strconv.FormatUint(cursor, 10)
	}
	err = c.ask(ctx, request{doing: "take a census", path: "/cluster/census"}, map[string]string{"cursors": strings.Join(texts, ",")}, &census)
	return census, err
}
