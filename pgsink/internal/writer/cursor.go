package writer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/feed"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/database"
)

// ErrFenced says that the database is not as this leader has left it: another leader has flushed, PostgreSQL was set back, or
// the feed is not as it was read. Nothing of the transaction took effect.
var ErrFenced = errors.New("the shard's copy position or the feed's state in PostgreSQL has changed since this leader read it")

// stateFenced is what headcount_advance raises.
const stateFenced = "ZHC01"

// Position is how much of a shard's log the database has.
type Position struct {
	At    pglayout.Cursor
	Aside pglayout.Aside // is stored only if its jobs hold segments

	written time.Time // by the transaction that has brought the database there
}

// After returns the position of a database that has all entries up to index.
func After(index uint64) Position { return With(pglayout.Aside{Through: index}) }

// With returns the position of a database in which the jobs of a are set aside.
func With(a pglayout.Aside) Position { return Position{At: a.Cursor(), Aside: a} }

// Cursor owns a shard's row of headcount_cursor, and fences every transaction of its copy. A transaction that writes succeeds
// only if the row has the index and the time that the last transaction has left, and the same segments are watched. The time
// tells apart the transactions that leave the index alone, some of which a standby may lack.
//
// Any goroutine may call Position and Includes.
type Cursor struct {
	db          database.DB
	incarnation string
	shard       int32
	position    atomic.Pointer[Position]
	watches     feed.Watches

	compared  bool   // with the acknowledgements of earlier leaders
	wentBack  bool   // the database has less than it had
	lostUntil uint64 // the database may have had the entries up to it before: see setback.go
}

// Position returns the position that the last transaction has stored.
func (c *Cursor) Position() Position { return *c.position.Load() }

const (
	sqlOpen      = `INSERT INTO headcount_cursor AS c (incarnation, shard, index) VALUES ($1, $2, $3)` + sqlOrRead
	sqlOpenAside = `INSERT INTO headcount_cursor AS c (incarnation, shard, index, aside) VALUES ($1, $2, $3, $4::text::jsonb)` + sqlOrRead
	sqlOrRead    = ` ON CONFLICT (incarnation, shard) DO UPDATE SET index = c.index RETURNING index, updated_at, ` + pglayout.SQLAside

	sqlPeek = `SELECT coalesce(max(index), 0), coalesce(max(updated_at), 'epoch') FROM headcount_cursor WHERE incarnation = $1 AND shard = $2`

	// If the time differs, the function gets NULL for the index that it is to find. Its last argument exists from migration 8 on.
	sqlAdvanceFrom = `
SELECT now() FROM headcount_advance($1, $2,
    (SELECT $3::bigint FROM headcount_cursor WHERE incarnation = $1 AND shard = $2 AND updated_at = $5 FOR UPDATE), $4`
	sqlAdvance        = sqlAdvanceFrom + `)`
	sqlAdvanceWatched = sqlAdvanceFrom + `, $6)`

	sqlSetAside = `UPDATE headcount_cursor SET aside = $3::text::jsonb WHERE incarnation = $1 AND shard = $2`
)

// Open reads the row, or creates it at the position first. Either way it locks it, and so waits for the outcome of a
// transaction that is about to move it: a COMMIT of this leader that got no answer, or a flush of the previous leader.
func (c *Cursor) Open(ctx context.Context, first Position) error {
	s := database.SQL(sqlOpen, c.incarnation, c.shard, int64(first.At))
	if text := first.Aside.Text(); text != nil {
		s = database.SQL(sqlOpenAside, append(s.Arguments, text)...)
	}
	var found Position
	var aside *string
	err := c.db.Get(ctx, s, &found.At, &found.written, &aside)
	if err == nil {
		found.Aside, err = pglayout.ParseAside(found.At, aside)
	}
	if err != nil {
		return fmt.Errorf("read the cursor: %w", err)
	}
	if last := c.position.Swap(&found); last != nil && found.isBefore(*last) {
		c.wentBack = true
	}
	return nil
}

// isBefore lets the time decide only between equal indexes, because the overlapping flushes of earlier releases begin in any order.
func (p Position) isBefore(other Position) bool {
	return cmp.Or(cmp.Compare(p.Aside.Through, other.Aside.Through), p.written.Compare(other.written)) < 0
}

// Peek returns how far the given shard has been copied, without locking that shard's cursor.
func (c *Cursor) Peek(ctx context.Context, shard uint32) (pglayout.Aside, error) {
	const sql = `SELECT coalesce(max(index), 0), max(` + pglayout.SQLAside + `) FROM headcount_cursor AS c WHERE incarnation = $1 AND shard = $2`
	var at pglayout.Cursor
	var aside *string
	if err := c.db.Get(ctx, database.SQL(sql, c.incarnation, int32(shard)), &at, &aside); err != nil {
		return pglayout.Aside{}, err
	}
	return pglayout.ParseAside(at, aside)
}

// queueAdvance adds the compare-and-set to a transaction. The caller calls committed after the commit.
func (c *Cursor) queueAdvance(b *pgx.Batch, to Position) (committed func()) {
	from := c.Position()
	s := database.SQL(sqlAdvance, c.incarnation, c.shard, int64(from.At), int64(to.At), from.written)
	if c.watches.Revision != 0 {
		s = database.SQL(sqlAdvanceWatched, append(s.Arguments, c.watches.Revision)...)
	}
	b.Queue(s.SQL, s.Arguments...).QueryRow(func(row pgx.Row) error { return row.Scan(&to.written) })
	if from.Aside.Held() != nil || to.Aside.Held() != nil {
		b.Queue(sqlSetAside, c.incarnation, c.shard, to.Aside.Text())
	}
	if (from.Aside.Held() == nil) != (to.Aside.Held() == nil) { // before the first job, any notes are from a lost cluster
		b.Queue(sqlDropNotes, notesTitle(uint32(c.shard)))
	}
	return func() { c.position.Store(&to) }
}

// Querier is a transaction, or a connection that is in one.
type Querier interface {
	QueryRow(ctx context.Context, sql string, arguments ...any) pgx.Row
}

// Includes returns [ErrFenced] unless a transaction sees all that was written up to a position. It is for work that runs
// beside later flushes, and does not depend on them.
func (c *Cursor) Includes(ctx context.Context, tx Querier, since Position) error {
	return c.require(ctx, tx, func(found Position) bool {
		entry := since.At.Index() + 1
		isAsFar := cmp.Or(cmp.Compare(found.At.Index(), since.At.Index()), found.At.Steps(entry)-since.At.Steps(entry)) >= 0
		return isAsFar && !found.written.Before(since.written)
	})
}

func (c *Cursor) require(ctx context.Context, tx Querier, holds func(found Position) bool) error {
	var found Position
	err := c.db.RoundTrip(ctx, func(ctx context.Context) error {
		return tx.QueryRow(ctx, sqlPeek, c.incarnation, c.shard).Scan(&found.At, &found.written)
	})
	if err == nil && !holds(found) {
		return ErrFenced
	}
	return err
}

// Equal reports whether both positions were stored by the same transaction.
func (p Position) Equal(other Position) bool {
	return p.At == other.At && p.written.Equal(other.written)
}

// Read calls do in a transaction that finds the database at the Position. The flush that follows is fenced too, but
// PostgreSQL may have been behind while it was read.
func (c *Cursor) Read(ctx context.Context, do func(pgx.Tx) error) error {
	var tx pgx.Tx
	err := c.db.RoundTrip(ctx, func(ctx context.Context) (err error) {
		tx, err = c.db.Start(ctx, database.ByIndex)
		return err
	})
	if err != nil {
		return err
	}
	defer pgurl.End(tx.Rollback)
	if err := c.require(ctx, tx, c.Position().Equal); err != nil {
		return err
	}
	return do(tx)
}

// CheckEvery is how often a copy that writes nothing should call [Cursor.Check]. The shards that were split from its
// own may be busy, and copy nothing until it has noticed that PostgreSQL was set back.
const CheckEvery = 5 * time.Second

// Check returns [ErrFenced] unless the database is at the Position.
func (c *Cursor) Check(ctx context.Context) error {
	return c.Read(ctx, func(pgx.Tx) error { return nil })
}
