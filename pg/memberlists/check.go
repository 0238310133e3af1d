package memberlists

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"headcount/internal/audience"
	"headcount/internal/pace"
)

// Memory gives access to the cluster's in-memory state, against which the users from PostgreSQL are checked before they are
// listed.
type Memory interface {
	// Holdings looks users up. The answer includes all writes of the snapshot, and all that were acknowledged before it.
	Holdings(ctx context.Context, ids [][]byte, horizon int64) (audience.Holdings, error)
	// Sizes counts the members of some segments, by a linearizable read.
	Sizes(ctx context.Context, titles []string) (map[string]int64, error)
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
	held, err := s.holdings(ctx, b)
	if err != nil {
		return fmt.Errorf("the listed users could not be checked against the cluster: %w", err)
	}
	if err := s.recheckExclusions(ctx); err != nil {
		return err
	}
	user := memberships{expiries: make([]int64, len(s.Expr.Titles))}
	withheld, soon := 0, s.Now()+expirySlack
	pacer := pace.New()
	for i, id := range b.ids {
		if i%usersPerYield == 0 {
			pacer.Yield(ctx)
		}
		inMemory := func(title int) bool { return held.Has(i, title) }
		// A row that has expired counts if its bucket has not ended or its renewal is on the way, and not if it was written
		// too late. Only memory knows which.
		user.load(b.rowsOf(i), func(r row) bool { return r.expiry > s.began || inMemory(r.title) })
		for title, expiry := range user.expiries {
			s.tallies[title].note(expiry > s.horizon, held.Lasts(i, title), expiry > soon && !inMemory(title))
		}
		until, byRows := user.until(s.Expr.Root)
		byMemory := s.Expr.Root.Includes(inMemory)
		if byMemory && !byRows { // in `trial OR paid`, the one may have ended while the other is on its way
			user.load(b.rowsOf(i), func(row) bool { return true })
			until, byRows = user.until(s.Expr.Root)
		}
		switch {
		case byRows && byMemory:
			if err := take(id, until); err != nil {
				return err
			}
		case byRows:
			withheld++
		}
	}
	if withheld == 0 {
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

// holdings asks memory. A list that does without takes the rows at their word.
func (s *selection) holdings(ctx context.Context, b *batch) (audience.Holdings, error) {
	if s.Memory != nil {
		return s.Memory.Holdings(ctx, b.ids, s.horizon)
	}
	held := audience.NewHoldings(len(b.ids), len(s.Expr.Titles))
	for user := range b.ids {
		for _, r := range b.rowsOf(user) {
			held.Add(user, r.title, r.expiry > s.horizon)
		}
	}
	return held, nil
}

// memberships are one user's memberships in the segments of an expression.
type memberships struct {
	expiries []int64 // by the number of the title; 0: no member
	ends     []int64 // the expiries that are not 0
}

func (m *memberships) load(rows []row, counts func(row) bool) {
	clear(m.expiries)
	m.ends = m.ends[:0]
	for _, r := range rows {
		if counts(r) {
			m.expiries[r.title], m.ends = r.expiry, append(m.ends, r.expiry)
		}
	}
}

// until reports whether the user is among the users of a term, and at which expiry that first ends.
func (m *memberships) until(t audience.Term) (end int64, included bool) {
	includedAfter := func(at int64) bool { return t.Includes(func(title int) bool { return m.expiries[title] > at }) }
	if !includedAfter(0) {
		return 0, false
	}
	slices.Sort(m.ends)
	// Such an expiry exists, because no audience includes users who are in none of its segments.
	return m.ends[slices.IndexFunc(m.ends, func(at int64) bool { return !includedAfter(at) })], true
}
