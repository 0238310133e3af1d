package read

import (
	"context"
	"errors"
	"slices"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/node/internal/shards"
)

// holdingsOf has the arguments of [fsm.Machine.Holdings].
type holdingsOf struct {
	At, Horizon int64
	Users       []byte // one [fsm.UserHash] after the other
	Titles      []string
}

const userHashBytes = len(fsm.UserHash{})

var holdingsQuery = query[holdingsOf, audience.Holdings]{peers.KindHoldings, lookupTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q holdingsOf) (audience.Holdings, error) {
	users := make([]fsm.UserHash, 0, len(q.Users)/userHashBytes)
	for encoded := range slices.Chunk(q.Users, userHashBytes) {
		user, ok := fsm.ParseUserHash(encoded)
		if !ok {
			return audience.Holdings{}, errors.New("the hash of a user is damaged")
		}
		users = append(users, user)
	}
	held, owned := r.Machine.Holdings(q.At, q.Horizon, users, q.Titles)
	if !owned {
		return held, errInFlux
	}
	return held, nil
}}

// holdings asks all shards at once which of the segments their users are in. It sets q.Users.
func (rd *Reader) holdings(ctx context.Context, r Freshness, ids [][]byte, q holdingsOf) (audience.Holdings, error) {
	return lookUp(ctx, rd, r, func(ctx context.Context, c *core, least floor) (audience.Holdings, error) {
		hashes, positions := make([][]byte, len(c.Shards)), make([][]int, len(c.Shards)) // by shard
		for position, id := range ids {
			user := fsm.HashUser([16]byte(c.Document.Birth.HashKey), id)
			number := c.holder(c.ShardOfHash(user), least).Number
			hashes[number] = append(hashes[number], user[:]...)
			positions[number] = append(positions[number], position)
		}
		held := audience.NewHoldings(len(ids), len(q.Titles))
		return held, c.askHolders(ctx, r, least, positions, func(ctx context.Context, s *shards.Shard, index uint64) error {
			reply, err := holdingsQuery.ask(ctx, rd, s, index, holdingsOf{q.At, q.Horizon, hashes[s.Number], q.Titles})
			if err != nil {
				return err
			}
			return scatter(held, positions[s.Number], reply.Answer)
		})
	})
}

// scatter copies the answer of one shard to its users' positions.
func scatter(all audience.Holdings, positions []int, part audience.Holdings) error {
	if part.Titles != all.Titles || len(part.Bits) != len(positions)*len(all.Row(0)) {
		return errors.New("a replica has answered for other users than it was asked about")
	}
	for user, position := range positions {
		copy(all.Row(position), part.Row(user))
	}
	return nil
}
