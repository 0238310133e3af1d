package memberlists

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"headcount/internal/audience"
	"headcount/pg/pgurl"
)

// fetchRowsMax bounds the memory of a stream.
const fetchRowsMax = 10_000

// cursor turns the rows of a plan into users. It allocates nothing for an ordinary row.
type cursor struct {
	*selection
	narrowest map[string]int // by title: remembers [audience.Matcher.Narrowest]
	sorts     bool

	batch, spare *batch
	isRead       bool // the batch has the last rows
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
	return &cursor{selection: s, sorts: sorts, narrowest: make(map[string]int), batch: new(batch), spare: new(batch)}, nil
}

func (c *cursor) operandOf(title []byte) int {
	operand, known := c.narrowest[string(title)]
	if !known {
		operand = c.named.Narrowest(string(title))
		c.narrowest[string(title)] = operand
	}
	return operand
}

// fetch reads count rows, checks the users that they complete, and calls take for those who are listed.
func (c *cursor) fetch(ctx context.Context, count int, take Take) error {
	if err := c.read(ctx, count); err != nil {
		return err
	}
	c.exhausted = c.isRead
	return c.check(ctx, c.batch, take)
}

// advance checks the users that the previous call has read, while it reads the next. So PostgreSQL need not wait for memory.
func (c *cursor) advance(ctx context.Context, take Take) error {
	previous := c.batch
	if c.exhausted = c.isRead; c.isRead {
		return c.check(ctx, previous, take)
	}
	var reading errgroup.Group
	reading.Go(func() error { return c.read(ctx, fetchRowsMax) })
	err := c.check(ctx, previous, take)
	return cmp.Or(err, reading.Wait())
}

// read fills the other batch with the next count rows, and makes it the current one.
func (c *cursor) read(ctx context.Context, count int) error {
	c.spare.continueFrom(c.batch)
	c.batch, c.spare = c.spare, c.batch
	b := c.batch
	fetched, err := pgurl.EachBinaryRow(ctx, c.tx, fmt.Sprintf(`FETCH %d FROM members`, count), func(values [][]byte) error {
		if operand := c.operandOf(values[1]); operand != audience.None { // a category's prefix finds drafts too
			b.add(values[0], row{operand, pgurl.ExpiryOf(values[2])})
		}
		return nil
	})
	if c.sorts && hasState(err, limitExceeded) {
		b.continueFrom(new(batch))
		return c.walkInstead(ctx)
	}
	if err != nil {
		return fmt.Errorf("reading the table: %w", err)
	}
	if c.isRead = fetched < count; c.isRead {
		b.completeUser()
	}
	if len(b.ids) > 0 {
		c.lastID = string(b.ids[len(b.ids)-1])
	}
	return nil
}

// limitExceeded is the SQLSTATE for temp_file_limit.
const limitExceeded = "53400"

// walkInstead goes on with a plan that is slower, but needs no room in PostgreSQL.
func (c *cursor) walkInstead(ctx context.Context) error {
	if _, err := c.tx.Exec(ctx, `ROLLBACK TO plan`); err != nil {
		return fmt.Errorf("reading the table: %w", err)
	}
	c.sorts = false
	_, err := c.open(ctx, plan{walked: c.stored()})
	return err
}

// row is a membership in a segment, with the narrowest operand of that.
type row struct {
	operand int
	expiry  int64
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

// continueFrom empties the batch, and gives it the last user of the previous one, whose rows may go on.
func (b *batch) continueFrom(previous *batch) {
	b.ids, b.text, b.starts = b.ids[:0], b.text[:0], append(b.starts[:0], 0)
	b.rows, b.lastID = b.rows[:0], append(b.lastID[:0], previous.lastID...)
	if len(previous.starts) > 0 {
		b.rows = append(b.rows, previous.rows[previous.starts[len(previous.ids)]:]...)
	}
}
