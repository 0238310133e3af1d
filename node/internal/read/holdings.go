package read

import (
	"cmp"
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

var holdingsQuery = query[holdingsOf, audience.Holdings]{peers.KindHoldings, lookupTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q holdingsOf) (audience.Holdings, error) {
	users, err := parseUsers(q.Users)
	if err != nil {
		return audience.Holdings{}, err
	}
	held, owned := r.Machine.Holdings(q.At, q.Horizon, users, q.Titles)
	if !owned {
		return held, errInFlux
	}
	return held, nil
}}

// expiriesOf has the arguments of [fsm.Machine.Expiries].
type expiriesOf struct {
	At     int64
	Users  []byte // as in [holdingsOf]
	Titles []string
}

var expiriesQuery = query[expiriesOf, []int64]{peers.KindExpiries, lookupTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q expiriesOf) ([]int64, error) {
	users, err := parseUsers(q.Users)
	if err != nil || len(users) != len(q.Titles) {
		return nil, errDamagedUsers
	}
	expiries, owned := r.Machine.Expiries(q.At, users, q.Titles)
	if !owned {
		return nil, errInFlux
	}
	return expiries, nil
}}

const userHashBytes = len(fsm.UserHash{})

var (
	errDamagedUsers = errors.New("the hash of a user is damaged")
	errOtherUsers   = errors.New("a replica has answered for other users than it was asked about")
)

func parseUsers(hashes []byte) ([]fsm.UserHash, error) {
	users := make([]fsm.UserHash, 0, len(hashes)/userHashBytes)
	for encoded := range slices.Chunk(hashes, userHashBytes) {
		user, ok := fsm.ParseUserHash(encoded)
		if !ok {
			return nil, errDamagedUsers
		}
		users = append(users, user)
	}
	return users, nil
}

// divideUsers returns, by shard, the hashes of its users and their positions in ids.
func (c *core) divideUsers(ids [][]byte, least floor) (hashes [][]byte, positions [][]int) {
	hashes, positions = make([][]byte, len(c.Shards)), make([][]int, len(c.Shards))
	for number := range c.Shards {
		share := len(ids) / len(c.Shards)
		hashes[number], positions[number] = make([]byte, 0, share*userHashBytes), make([]int, 0, share)
	}
	for position, id := range ids {
		user := fsm.HashUser([16]byte(c.Document.Birth.HashKey), id)
		number := c.holder(c.ShardOfHash(user), least).Number
		hashes[number] = append(hashes[number], user[:]...)
		positions[number] = append(positions[number], position)
	}
	return hashes, positions
}

// Holdings is [fsm.Machine.Holdings] for users of all shards, as of now.
func (rd *Reader) Holdings(ctx context.Context, r Freshness, ids [][]byte, titles []string, horizon int64) (audience.Holdings, error) {
	return rd.holdings(ctx, r, ids, holdingsOf{At: rd.Clock.Now(), Horizon: horizon, Titles: titles})
}

// holdings asks all shards at once which of the segments their users are in. It sets q.Users.
func (rd *Reader) holdings(ctx context.Context, r Freshness, ids [][]byte, q holdingsOf) (audience.Holdings, error) {
	return lookUp(ctx, rd, r, func(ctx context.Context, c *core, least floor) (audience.Holdings, error) {
		hashes, positions := c.divideUsers(ids, least)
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

// Expiries is [fsm.Machine.Expiries] for users of all shards, as of now.
func (rd *Reader) Expiries(ctx context.Context, r Freshness, ids [][]byte, titles []string) ([]int64, error) {
	at := rd.Clock.Now()
	return lookUp(ctx, rd, r, func(ctx context.Context, c *core, least floor) ([]int64, error) {
		hashes, positions := c.divideUsers(ids, least)
		expiries := make([]int64, len(ids))
		return expiries, c.askHolders(ctx, r, least, positions, func(ctx context.Context, s *shards.Shard, index uint64) error {
			own := positions[s.Number]
			q := expiriesOf{at, hashes[s.Number], make([]string, len(own))}
			for user, position := range own {
				q.Titles[user] = titles[position]
			}
			reply, err := expiriesQuery.ask(ctx, rd, s, index, q)
			if err != nil || len(reply.Answer) != len(own) {
				return cmp.Or(err, errOtherUsers)
			}
			for user, position := range own {
				expiries[position] = reply.Answer[user]
			}
			return nil
		})
	})
}

// scatter copies the answer of one shard to its users' positions.
func scatter(all audience.Holdings, positions []int, part audience.Holdings) error {
	if part.Titles != all.Titles || len(part.Bits) != len(positions)*len(all.Row(0)) {
		return errOtherUsers
	}
	for user, position := range positions {
		copy(all.Row(position), part.Row(user))
	}
	return nil
}
