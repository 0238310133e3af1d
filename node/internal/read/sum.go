package read

import (
	"errors"
	"fmt"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/node/internal/fault"
	"headcount/node/internal/shards"
	"headcount/node/internal/write"
)

// floor is, by shard, an entry that a read must include. It may be shorter than there are shards.
type floor []uint64

func (f floor) of(s *shards.Shard) uint64 {
	if int(s.Number) < len(f) {
		return f[s.Number]
	}
	return 0
}

func (f floor) version() (v []write.ShardIndex) {
	for shard, index := range f {
		v = append(v, write.ShardIndex{Shard: uint32(shard), Index: index})
	}
	return v
}

// stamp identifies the state of a shard that an answer was read from.
type stamp struct {
	Index uint64 // at least
	fsm.Shape
}

// errInFlux says that what was read of the shards does not add up, and will in a moment.
var errInFlux = &fault.Behind{Reason: "a segment is being replaced or a shard splits, and not all of that has reached this node: ask another node"}

// stamped calls read on a shard's counts, and returns the stamp of the state that was read.
func stamped(of shards.Counted, read func(shards.Counted)) (stamp, error) {
	if of == nil {
		return stamp{}, errInFlux
	}
	at := stamp{of.Index(), of.Shape()}
	if read(of); of.Shape() != at.Shape {
		return at, errInFlux
	}
	return at, nil
}

// cover calls read for a set of shards that holds every user once: the shards that the cluster began with, and the children
// of each shard that was read. All must have the same replacements of the operands that are read, or of all segments if none
// is given, so that no sum has the old list of one shard and the new list of another.
func (c *core) cover(least floor, read func(*shards.Shard) (stamp, error), operands ...audience.Operand) error {
	all := fsm.Shape{Children: 1<<c.Document.Birth.Shards - 1}
	var previous *shards.Shard
	for number, s := range c.Shards {
		if !all.HasChild(number) {
			if least.of(s) > 0 {
				return errInFlux
			}
			continue
		}
		at, err := read(s)
		switch {
		case errors.Is(err, errInFlux):
			return awaited(s)
		case err != nil:
			return err
		case at.Index < least.of(s) || at.Children>>len(c.Shards) != 0:
			return errInFlux
		case previous == nil || c.reader.agree(at.Replaced, all.Replaced, operands):
		case at.Replaced < all.Replaced:
			return awaited(s)
		default:
			return awaited(previous)
		}
		previous, all = s, fsm.Shape{Replaced: at.Replaced, Children: all.Children | at.Children}
	}
	return nil
}

// awaited returns the error of a sum that lacks a change of this shard. It is errInFlux unless the shard is down:
// reads that wait in vain take up connections which clients need for the other shards.
func awaited(s *shards.Shard) error {
	if !s.Health.IsDown() || s.HasLeader() {
		return errInFlux
	}
	return &fault.Behind{Reason: fmt.Sprintf("shard %d went down during a split or the replacement of a segment, and this read needs it: %s", s.Number, s.Advice())}
}

// agree reports whether two shards whose last replacements have these numbers have the same lists for some operands.
func (rd *Reader) agree(one, other uint64, operands audience.Operands) bool {
	return one == other || len(operands) > 0 && rd.Document.Spares(min(one, other), max(one, other), operands)
}

// coverCounts does what [core.cover] does with what this node has in memory.
func (c *core) coverCounts(least floor, read func(shards.Counted), operands ...audience.Operand) error {
	return c.cover(least, func(s *shards.Shard) (stamp, error) { return stamped(s.Counts(), read) }, operands...)
}

// expectedCover returns the shards that [core.coverCounts] would read now.
func (c *core) expectedCover(least floor, operands ...audience.Operand) (expected []*shards.Shard, _ error) {
	err := c.cover(least, func(s *shards.Shard) (stamp, error) {
		expected = append(expected, s)
		return stamped(s.Counts(), func(shards.Counted) {})
	}, operands...)
	return expected, err
}

// coverExactly checks answers that were read in any order: [core.cover] must need each of them, and no other.
func (c *core) coverExactly(least floor, stamps map[*shards.Shard]stamp, operands ...audience.Operand) error {
	needed := 0
	err := c.cover(least, func(s *shards.Shard) (stamp, error) {
		at, answered := stamps[s]
		if !answered {
			return at, errInFlux
		}
		needed++
		return at, nil
	}, operands...)
	if err == nil && needed != len(stamps) {
		return errInFlux
	}
	return err
}

// inFlux tells cheaply whether a sum would fail now.
func (c *core) inFlux(least floor, operands ...audience.Operand) error {
	return c.coverCounts(least, func(shards.Counted) {}, operands...)
}
