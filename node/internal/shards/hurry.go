package shards

import (
	"context"

	"headcount/internal/wire"
	"headcount/node/internal/peers"
)

// HurryCopy asks the shard's leader to copy its outbox to PostgreSQL without letting the batch fill. It reports no failure,
// because the copy then only takes a little longer.
func (s *Shard) HurryCopy(ctx context.Context) {
	leader, _ := s.Leader()
	if r := s.Whole(); r != nil && leader == r.Self {
		r.HurryCopy()
	} else if leader != "" && s.set.Peers.InForce(peers.Version080) {
		_, _ = s.set.Peers.Call(ctx, leader, peers.KindHurryCopy, wire.Append(nil, uint64(s.Number)))
	}
}

// answerHurryCopy answers [Shard.HurryCopy].
func (set *Set) answerHurryCopy(_ context.Context, request []byte) ([]byte, error) {
	r, err := set.replicaIn(&wire.Reader{Rest: request})
	if err == nil {
		r.HurryCopy()
	}
	return nil, err
}
