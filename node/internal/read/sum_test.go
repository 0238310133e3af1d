package read

import (
	"testing"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/shards"
)

// Shard 1 is the child of shard 0.
func TestASumHasEveryUserOnce(t *testing.T) {
	c := &core{Core: &shards.Core{Document: &cluster.State{Birth: &cluster.Birth{Shards: 1}}, Shards: []*shards.Shard{{Number: 0}, {Number: 1}}}}
	for name, test := range map[string]struct {
		parent, child fsm.Shape
		least         floor
		want          int // shards in the sum; 0: there is none now
	}{
		"the parent has not split here": {want: 1},
		"it has":                        {parent: fsm.Shape{Children: 0b10}, want: 2},
		"it has not, and a write went to the child": {least: floor{0, 5}},
		"it lacks a write":                          {least: floor{6}},
		"it has a child that is not known here":     {parent: fsm.Shape{Children: 0b110}},
		"only the child has a replacement":          {parent: fsm.Shape{Children: 0b10}, child: fsm.Shape{Replaced: 1}},
	} {
		got := 0
		if c.cover(test.least, func(s *shards.Shard) (stamp, error) {
			got++
			return stamp{5, []fsm.Shape{test.parent, test.child}[s.Number]}, nil
		}) != nil {
			got = 0
		}
		if got != test.want {
			t.Errorf("%s: %d shards, want %d", name, got, test.want)
		}
	}
}
