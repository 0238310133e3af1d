package memberlists

import (
	"context"
	"errors"
	"fmt"

	"headcount/internal/audience"
	"headcount/internal/pace"
)

// Memory gives access to the cluster's in-memory state, against which the users from PostgreSQL are checked before they are
// listed.
type Memory interface {
	// Holdings looks users up. The answer includes all writes of the snapshot, and all that were acknowledged before it.
	Holdings(ctx context.Context, ids [][]byte, horizon int64) (audience.Holdings, error)
	// Sizes counts the members of the operands' segments, by a linearizable read.
	Sizes(ctx context.Context, operands audience.Operands) (map[string]int64, error)
	// Replaced reports whether a segment of the expression may have been emptied or replaced since the snapshot.
	Replaced(context.Context) (bool, error)
	// Withheld is told of users whom PostgreSQL alone would have listed.
	Withheld(users int)
}

// ErrReplaced ends a list that would have only those users who are in both the old segment and the new one.
var ErrReplaced = errors.New("a segment of this list was emptied or replaced while it was read: ask for the list again")

// expirySlack is in seconds. It allows for a replica, or PostgreSQL, whose clock is ahead.
const expirySlack = 30

// usersPerYield are checked in a fraction of a millisecond. Then a node yields to writes.
const usersPerYield = 1024

// check calls take for the users of a batch whom both their rows and memory put into the audience. Every list gets its users from
// here. The rows keep their say because a restored cluster may have lost an opt-out that PostgreSQL has.
func (s *selection) check(ctx context.Context, b *batch, take Take) error {
	if len(b.ids) == 0 {
		return nil
	}
	held, later, err := s.lookUp(ctx, b)
	if err != nil {
		return fmt.Errorf("the listed users could not be checked against the cluster: %w", err)
	}
	if err := s.recheckExclusions(ctx); err != nil {
		return err
	}
	user := newMemberships(s.named, s.horizon)
	withheld, soon := 0, s.Now()+expirySlack
	pacer := pace.New()
	for i, id := range b.ids {
		if i%usersPerYield == 0 {
			pacer.Yield(ctx)
		}
		inMemory := func(operand int) bool { return held.Has(i, operand) }
		// A row that has expired counts if its bucket has not ended or its renewal is on the way, and not if it was written
		// too late. Only memory knows which.
		user.load(b.rowsOf(i), func(r row) bool { return r.expiry > s.began || inMemory(r.operand) }, inMemory)
		for operand, expiry := range user.expiries {
			s.tallies[operand].note(user.lasting[operand], held.Lasts(i, operand), expiry > soon && !inMemory(operand))
		}
		until, byRows := user.until(s.Expr.Root)
		byMemory := s.Expr.Root.Includes(inMemory)
		if byMemory && !byRows { // in `trial OR paid`, the one may have ended while the other is on its way
			user.load(b.rowsOf(i), func(row) bool { return true }, inMemory)
			until, byRows = user.until(s.Expr.Root)
		}
		switch {
		case !byRows:
		case !byMemory:
			withheld++
		case s.Later == 0 || s.Expr.Root.Includes(func(operand int) bool { return later.Lasts(i, operand) }):
			if err := take(id, until); err != nil {
				return err
			}
		}
	}
	if withheld == 0 && s.Later == 0 {
		return nil // so this part is the snapshot's own, whatever has happened since
	}
	s.Memory.Withheld(withheld)
	replaced, err := s.Memory.Replaced(ctx)
	if replaced {
		return ErrReplaced
	}
	return err
}

// recheckExclusions follows the lookup of each batch, because an excluded segment may have lost its members since the list began.
func (s *selection) recheckExclusions(ctx context.Context) error {
	excluded := s.Expr.Excluded()
	if s.Memory == nil || s.AllowEmptyExclusions || len(excluded) == 0 {
		return nil
	}
	sizes, err := s.Memory.Sizes(ctx, excluded)
	if err != nil {
		return fmt.Errorf("the excluded segments could not be counted: %w", err)
	}
	return s.CheckExclusions(sizes)
}

// lookUp asks memory what lasts beyond the horizon, and what beyond [Query.Later].
func (s *selection) lookUp(ctx context.Context, b *batch) (held, later audience.Holdings, err error) {
	if s.Memory == nil {
		return s.holdingsOfRows(b), later, nil
	}
	if s.Later != 0 {
		if later, err = s.Memory.Holdings(ctx, b.ids, s.Later); err != nil {
			return held, later, err
		}
	}
	held, err = s.Memory.Holdings(ctx, b.ids, s.horizon)
	return held, later, err
}

// holdingsOfRows takes the rows at their word.
func (s *selection) holdingsOfRows(b *batch) audience.Holdings {
	held := audience.NewHoldings(len(b.ids), len(s.Expr.Operands))
	for user := range b.ids {
		for _, r := range b.rowsOf(user) {
			for operand := range s.named.Outwards(r.operand) {
				held.Add(user, operand, r.expiry > s.horizon)
			}
		}
	}
	return held
}
