package document

import (
	"headcount/cluster"
	"headcount/fsm"
)

// FirstShardOf returns the shard that a user belonged to when the cluster was created.
func FirstShardOf(birth *cluster.Birth, id []byte) int {
	return int(fsm.SpreadOf(birth.HashKey, id) % uint64(birth.Shards))
}

// Established returns the number of shards without a child whose split is under way, which is the last one.
func Established(s *cluster.State) int {
	if split, ok := s.Splitting(); ok {
		return split.Child
	}
	return s.ShardCount()
}
