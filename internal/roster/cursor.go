package roster

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
)

// fetchRowsMax bounds the memory of a stream.
const fetchRowsMax = 10_000

// cursor turns the rows of a plan into users. It allocates nothing for an ordinary row.
type cursor struct {
	*selection
	numbers map[string]int // of the titles
	user    holdings       // whose rows may go on in the next fetch
	done    bool
}

// open prepares no statement, so a connection pooler does not matter.
func (s *selection) open(ctx context.Context, p plan) (c *cursor, err error) {
	if s.Sizes != nil {
		_, err = s.tx.Exec(ctx, sqlForce)
	}
	if err == nil {
		sql, args := s.sql(p)
		_, err = s.tx.Exec(ctx, `DECLARE members NO SCROLL CURSOR FOR `+sql, pgx.QueryExecModeExec, args)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the table: %w", err)
	}
	c = &cursor{selection: s, numbers: make(map[string]int), user: holdings{expiries: make([]int64, len(s.Expr.Titles))}}
	for i, title := range s.Expr.Titles {
		c.numbers[title] = i
	}
	return c, nil
}

// fetch reads so many rows, and calls take for the users that they complete.
func (c *cursor) fetch(ctx context.Context, count int, take Take) error {
	rows, _ := c.tx.Query(ctx, fmt.Sprintf(`FETCH %d FROM members`, count), pgx.QueryExecModeExec) // an error is in the rows too
	defer rows.Close()
	for ; rows.Next(); count-- {
		row := rows.RawValues() // as text, in this mode
		id, title, late := row[0], row[1], string(row[3]) == "t"
		expiry, err := strconv.ParseInt(string(row[2]), 10, 64)
		if err == nil && !bytes.Equal(id, c.user.id) {
			err = c.finish(take)
			c.user.id = append(c.user.id[:0], id...)
		}
		counts := true
		if err == nil && late {
			counts, err = c.counts(ctx, string(id), string(title), expiry)
		}
		if err != nil {
			return err
		}
		if counts {
			c.user.add(c.numbers[string(title)], expiry)
		}
	}
	if err := rows.Err(); err != nil {
		return fmt.Errorf("reading the table: %w", err)
	}
	if c.done = count > 0; c.done {
		return c.finish(take)
	}
	return nil
}

func (c *cursor) finish(take Take) error {
	defer c.user.clear()
	if until, ok := c.user.until(c.Expr.Root); ok {
		return take(c.user.id, until)
	}
	return nil
}

// counts decides about a membership that reached PostgreSQL after its expiry, in a bucket that has not ended. If
// the copy was late, it counts. If it had expired when it was written, it never did. Only the cluster knows which.
func (s *selection) counts(ctx context.Context, id, title string, expiry int64) (bool, error) {
	if s.IsMember == nil {
		return true, nil
	}
	if expiry <= s.bucketBegan(s.Now()-s.lag) {
		return false, nil // its bucket has ended meanwhile, which bounds the time spent on asking
	}
	return s.IsMember(ctx, id, title)
}

// holdings are the memberships of one user in the segments of an expression.
type holdings struct {
	id       []byte
	expiries []int64 // by the number of the title; 0: no member
	ends     []int64 // those that are not 0
}

func (h *holdings) add(title int, expiry int64) {
	h.expiries[title], h.ends = expiry, append(h.ends, expiry)
}

func (h *holdings) clear() {
	clear(h.expiries)
	h.ends = h.ends[:0]
}

// until reports whether the user is among those of a term, and at which expiry that first ends.
func (h *holdings) until(t audience.Term) (end int64, included bool) {
	includedAfter := func(at int64) bool { return t.Includes(func(title int) bool { return h.expiries[title] > at }) }
	if !includedAfter(0) {
		return 0, false
	}
	slices.Sort(h.ends)
	// There is one, because no audience includes users who are in none of its segments.
	return h.ends[slices.IndexFunc(h.ends, func(at int64) bool { return !includedAfter(at) })], true
}
