package memberlists

import (
	"bytes"
	"context"
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5"
)

// fetchRowsMax bounds the memory of a stream.
const fetchRowsMax = 10_000

// cursor turns the rows of a plan into users. It allocates nothing for an ordinary row.
type cursor struct {
	*selection
	numbers map[string]int // of the titles
	batch   batch
	sorts   bool
}

// open opens the cursor of a plan. It prepares no statement, so it works through a connection pooler.
func (s *selection) open(ctx context.Context, p plan) (c *cursor, err error) {
	setUp, sorts := `SAVEPOINT plan`, len(p.sorted) > 0
	if s.Sizes != nil || !sorts {
		setUp += "; " + sqlForce
	}
	_, err = s.tx.Exec(ctx, setUp)
	if err == nil {
		sql, args := s.sql(p)
		_, err = s.tx.Exec(ctx, `DECLARE members NO SCROLL CURSOR FOR `+sql, pgx.QueryExecModeExec, args)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the table: %w", err)
	}
	c = &cursor{selection: s, sorts: sorts, numbers: make(map[string]int)}
	for i, title := range s.Expr.Titles {
		c.numbers[title] = i
	}
	return c, nil
}

// fetch reads count rows, checks the users that they complete, and calls take for those who are listed.
func (c *cursor) fetch(ctx context.Context, count int, take Take) error {
	b := &c.batch
	b.reset()
	rows, _ := c.tx.Query(ctx, fmt.Sprintf(`FETCH %d FROM members`, count), pgx.QueryExecModeExec) // an error is in the rows too
	defer rows.Close()
	for ; rows.Next(); count-- {
		values := rows.RawValues() // as text, in this mode
		expiry, err := strconv.ParseInt(string(values[2]), 10, 64)
		if err != nil {
			return fmt.Errorf("reading an expiry: %w", err)
		}
		b.add(values[0], row{c.numbers[string(values[1])], expiry})
	}
	if c.sorts && hasState(rows.Err(), limitExceeded) {
		return c.walkInstead(ctx)
	}
	if err := rows.Err(); err != nil {
		return fmt.Errorf("reading the table: %w", err)
	}
	if count > 0 {
		c.exhausted = true
		b.completeUser()
	}
	if len(b.ids) == 0 {
		return nil
	}
	c.checked = string(b.ids[len(b.ids)-1])
	return c.check(ctx, b, take)
}

// limitExceeded is the SQLSTATE for temp_file_limit.
const limitExceeded = "53400"

// walkInstead goes on with a plan that is slower, but needs no room in PostgreSQL.
func (c *cursor) walkInstead(ctx context.Context) error {
	if _, err := c.tx.Exec(ctx, `ROLLBACK TO plan`); err != nil {
		return fmt.Errorf("reading the table: %w", err)
	}
	walking, err := c.open(ctx, plan{walked: c.Expr.Titles})
	if err == nil {
		*c = *walking
	}
	return err
}

// row is a membership in the segment whose title has this number.
type row struct {
	title  int
	expiry int64
}

// batch holds the users whose rows are complete, and one more whose rows may go on in the next fetch.
type batch struct {
	ids    [][]byte // of the complete users; parts of text
	text   []byte
	rows   []row
	starts []int // in rows: of each complete user, and then of the last one
	lastID []byte
}

func (b *batch) rowsOf(user int) []row { return b.rows[b.starts[user]:b.starts[user+1]] }

func (b *batch) add(id []byte, r row) {
	if !bytes.Equal(id, b.lastID) {
		b.completeUser()
		b.lastID = append(b.lastID[:0], id...)
	}
	b.rows = append(b.rows, r)
}

func (b *batch) completeUser() {
	if len(b.rows) > b.starts[len(b.ids)] {
		b.text = append(b.text, b.lastID...)
		b.ids = append(b.ids, b.text[len(b.text)-len(b.lastID):])
		b.starts = append(b.starts, len(b.rows))
	}
}

// reset drops the complete users.
func (b *batch) reset() {
	if len(b.ids) > 0 {
		b.rows = append(b.rows[:0], b.rows[b.starts[len(b.ids)]:]...)
	}
	b.ids, b.text, b.starts = b.ids[:0], b.text[:0], append(b.starts[:0], 0)
}
