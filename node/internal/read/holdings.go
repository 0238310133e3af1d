package read

import (
	"cmp"
	"context"
	"errors"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/pace"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/node/internal/shards"
)

// holdingsOf has the arguments of [fsm.Machine.Holdings].
type holdingsOf struct {
	At, Horizon int64
	Users       []byte            // one [fsm.UserHash] after the other
	Operands    audience.Operands `codec:"Titles"`
}

var holdingsQuery = query[holdingsOf, audience.Holdings]{peers.KindHoldings, lookupTimeout, func(ctx context.Context, _ *Reader, r *replica.Replica, q holdingsOf) (audience.Holdings, error) {
	all, named := audience.NewHoldings(len(q.Users)/userHashBytes, len(q.Operands)), audience.NewMatcher(q.Operands)
	return all, inSteps(ctx, q.Users, func(first int, users []fsm.UserHash) (owned bool) {
		held, owned := r.Machine.Holdings(q.At, q.Horizon, users, named)
		copy(all.Bits[first*len(all.Row(0)):], held.Bits)
		return owned
	})
}}

// expiriesOf has the arguments of [fsm.Machine.Expiries].
type expiriesOf struct {
	At     int64
	Users  []byte // as in [holdingsOf]
	Titles []string
}

var expiriesQuery = query[expiriesOf, []int64]{peers.KindExpiries, lookupTimeout, func(ctx context.Context, _ *Reader, r *replica.Replica, q expiriesOf) ([]int64, error) {
	if len(q.Users) != len(q.Titles)*userHashBytes {
		return nil, errDamagedUsers
	}
	all := make([]int64, len(q.Titles))
	return all, inSteps(ctx, q.Users, func(first int, users []fsm.UserHash) (owned bool) {
		expiries, owned := r.Machine.Expiries(q.At, users, q.Titles[first:][:len(users)])
		copy(all[first:], expiries)
		return owned
	})
}}

// stepUsers are hashed or looked up in a fraction of a millisecond. Between two steps, the work yields to writes.
const stepUsers = 512

const userHashBytes = len(fsm.UserHash{})

var (
	errDamagedUsers = errors.New("the hash of a user is damaged")
	errOtherUsers   = errors.New("a replica has answered for other users than it was asked about")
)

// inSteps calls read with some users at a time, and the position of the first.
func inSteps(ctx context.Context, hashes []byte, read func(first int, users []fsm.UserHash) (owned bool)) error {
	pacer, users := pace.New(), make([]fsm.UserHash, 0, stepUsers)
	for first := 0; len(hashes) > 0; first += len(users) {
		for users = users[:0]; len(users) < stepUsers && len(hashes) > 0; hashes = hashes[userHashBytes:] {
			user, ok := fsm.ParseUserHash(hashes[:min(len(hashes), userHashBytes)])
			if !ok {
				return errDamagedUsers
			}
			users = append(users, user)
		}
		if !read(first, users) {
			return errInFlux
		}
		pacer.Yield(ctx)
	}
	return nil
}

// divideUsers returns, by shard, the hashes of its users and their positions in ids.
func (c *core) divideUsers(ctx context.Context, ids [][]byte, least floor) (hashes [][]byte, positions [][]int) {
	hashes, positions = make([][]byte, len(c.Shards)), make([][]int, len(c.Shards))
	for number := range c.Shards {
		share := len(ids) / len(c.Shards)
		hashes[number], positions[number] = make([]byte, 0, share*userHashBytes), make([]int, 0, share)
	}
	pacer := pace.New()
	for position, id := range ids {
		if position%stepUsers == 0 {
			pacer.Yield(ctx)
		}
		user := fsm.HashUser([16]byte(c.Document.Birth.HashKey), id)
		number := c.holder(c.ShardOfHash(user), least).Number
		hashes[number] = append(hashes[number], user[:]...)
		positions[number] = append(positions[number], position)
	}
	return hashes, positions
}

// Holdings is [fsm.Machine.Holdings] for users of all shards, as of now.
func (rd *Reader) Holdings(ctx context.Context, r Freshness, ids [][]byte, operands audience.Operands, horizon int64) (audience.Holdings, error) {
	return rd.holdings(ctx, r, ids, holdingsOf{At: rd.Clock.Now(), Horizon: horizon, Operands: operands})
}

// holdings asks all shards at once which of the operands their users are in. It sets q.Users.
func (rd *Reader) holdings(ctx context.Context, r Freshness, ids [][]byte, q holdingsOf) (audience.Holdings, error) {
	return lookUp(ctx, rd, r, func(ctx context.Context, c *core, least floor) (audience.Holdings, error) {
		hashes, positions := c.divideUsers(ctx, ids, least)
		held := audience.NewHoldings(len(ids), len(q.Operands))
		return held, c.askHolders(ctx, r, least, positions, func(ctx context.Context, s *shards.Shard, index uint64) error {
			reply, err := holdingsQuery.ask(ctx, rd, s, index, holdingsOf{q.At, q.Horizon, hashes[s.Number], q.Operands})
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
		hashes, positions := c.divideUsers(ctx, ids, least)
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
	if part.Operands != all.Operands || len(part.Bits) != len(positions)*len(all.Row(0)) {
		return errOtherUsers
	}
	for user, position := range positions {
		copy(all.Row(position), part.Row(user))
	}
	return nil
}
