package read

import (
	"context"
	"slices"

	"headcount/internal/audience"
	"headcount/node/internal/shards"
)

// Sizes counts the members of each segment of some operands, by title.
func (rd *Reader) Sizes(r Freshness, operands audience.Operands) (map[string]int64, error) {
	return fresh(rd, r, func(c *core, least floor) (map[string]int64, error) {
		now, sizes := rd.Clock.Now(), make(map[string]int64, len(operands))
		err := c.coverCounts(least, func(of shards.Counted) {
			visitCounts(of, now, operands, func(title string, count int64) { sizes[title] += count })
		}, operands...)
		return sizes, err
	})
}

// visitCounts visits the segments of some distinct operands that have members in one shard.
func visitCounts(of shards.Counted, now int64, operands audience.Operands, visit func(title string, count int64)) {
	if operands.Has(audience.Category) {
		of.Counts(now, func(title string, count int64) {
			if operands.Match(title) {
				visit(title, count)
			}
		})
		return
	}
	for _, title := range operands.Names(audience.Segment) {
		if count, _ := of.Count(now, []byte(title)); count > 0 {
			visit(title, count)
		}
	}
}

// EmptyAmong returns those of some distinct segments and categories that have no members. It follows a lookup of a user, which must
// not wait for other shards than the user's. So it asks them only about operands that have no member there.
func (rd *Reader) EmptyAmong(r Freshness, id []byte, operands audience.Operands) (audience.Operands, error) {
	operands, err := lookUp(rd.ctx, rd, r, func(ctx context.Context, c *core, least floor) (audience.Operands, error) {
		s := c.holder(c.ShardOf(id), least)
		index, err := rd.awaitFresh(ctx, s, r, least.of(s))
		if err == nil {
			err = reachIndex(ctx, s, index) // unlike a lookup, this reads the node's own counts
		}
		if err != nil {
			return nil, err
		}
		var empty audience.Operands
		_, err = stamped(s.Counts(), func(of shards.Counted) { empty = emptyIn(of, rd.Clock.Now(), operands) })
		return empty, err
	})
	if err != nil || len(operands) == 0 {
		return nil, err
	}
	sizes, err := rd.Sizes(r, operands)
	return slices.DeleteFunc(operands, func(o audience.Operand) bool { return o.SizeIn(sizes) > 0 }), err
}

// emptyIn returns the operands that have no members in one shard. It runs for each request, so it compares a title only with the
// categories that are still in doubt.
func emptyIn(of shards.Counted, now int64, operands audience.Operands) (empty audience.Operands) {
	var categories audience.Operands
	for _, o := range operands {
		if o.Kind == audience.Category {
			categories = append(categories, o)
		} else if count, _ := of.Count(now, []byte(o.Name)); count == 0 {
			empty = append(empty, o)
		}
	}
	if categories != nil {
		of.Counts(now, func(title string, _ int64) {
			if categories.Match(title) {
				categories = slices.DeleteFunc(categories, func(o audience.Operand) bool { return o.Matches(title) })
			}
		})
	}
	return append(empty, categories...)
}
