package document

import (
	"encoding/binary"

	"github.com/dchest/siphash"

	"headcount/cluster"
)

// FirstShardOf returns the shard that a user belonged to when the cluster was created. The hash has the cluster's key
// with its halves exchanged, so that it says nothing about the hash that the shard's machine uses.
func FirstShardOf(birth *cluster.Birth, id []byte) int {
	first, second := binary.LittleEndian.Uint64(birth.HashKey), binary.LittleEndian.Uint64(birth.HashKey[8:])
	return int(siphash.Hash(second, first, id) % uint64(birth.Shards))
}

// Established returns the number of shards without a child whose split is under way, which is the last one.
func Established(s *cluster.State) int {
	if split, ok := s.Splitting(); ok {
		return split.Child
	}
	return s.ShardCount()
}
