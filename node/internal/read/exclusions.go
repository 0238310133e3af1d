package read

import (
	"context"
	"slices"

	"headcount/node/internal/shards"
)

// Sizes counts the members of some segments.
func (rd *Reader) Sizes(r Freshness, titles []string) (map[string]int64, error) {
	return fresh(rd, r, func(c *core, least floor) (map[string]int64, error) {
		now, sizes := rd.Clock.Now(), make(map[string]int64, len(titles))
		err := c.coverCounts(least, func(of shards.Counted) {
			for _, title := range titles {
				count, _ := of.Count(now, []byte(title))
				sizes[title] += count
			}
		}, titles...)
		return sizes, err
	})
}

// EmptyAmong returns those of some segments that have no members. It follows a lookup of a user, which must not wait for other
// shards than the user's. So it asks them only about segments that have no member there.
func (rd *Reader) EmptyAmong(r Freshness, id []byte, titles []string) ([]string, error) {
	titles, err := lookUp(rd.ctx, rd, r, func(ctx context.Context, c *core, least floor) (empty []string, _ error) {
		s := c.holder(c.ShardOf(id), least)
		index, err := rd.awaitFresh(ctx, s, r, least.of(s))
		if err == nil {
			err = reachIndex(ctx, s, index) // unlike a lookup, this reads the node's own counts
		}
		if err != nil {
			return nil, err
		}
		_, err = stamped(s.Counts(), func(of shards.Counted) {
			empty = slices.DeleteFunc(slices.Clone(titles), func(title string) bool {
				count, _ := of.Count(rd.Clock.Now(), []byte(title))
				return count > 0
			})
		})
		return empty, err
	})
	if err != nil || len(titles) == 0 {
		return nil, err
	}
	sizes, err := rd.Sizes(r, titles)
	return slices.DeleteFunc(titles, func(title string) bool { return sizes[title] > 0 }), err
}
