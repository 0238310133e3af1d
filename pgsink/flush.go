package pgsink

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"headcount/fsm"
	"headcount/internal/feed"
)

const (
	sqlAdvance        = `SELECT headcount_advance($1, $2, $3, $4)`
	sqlAdvanceWatched = `SELECT headcount_advance($1, $2, $3, $4, $5)`

	sqlFenceByTime = `
SELECT headcount_advance($1, $2, NULL, NULL) WHERE NOT EXISTS (
    SELECT FROM headcount_cursor WHERE incarnation = $1 AND shard = $2 AND updated_at = $3 FOR UPDATE)`
)

// flush moves a stream's cursor, with the effect of the entries in between.
type flush struct {
	stream   Stream
	from, to place
	entry    uint64 // the last one with rows in this flush
	work     folded
	finally  statement     // after the rows, in their transaction
	result   any           // unless nil, what that returns is scanned into it
	events   statement     // last of all, because it locks the feed
	stamp    int64         // see [feed.SQLRaise]
	watches  int64         // their revision
	since    time.Time     // the cursor must not have been written since, unless written is nil
	written  *time.Time    // gets the time of this flush
	aside    statement     // stores what goes with the cursor
	rowsMax  int           // of one statement, each of which has a time limit of its own
	inserts  *shortcut     // of the run; nil if there are no rows
	trips    *atomic.Int64 // of the run; nil if there are no rows
	hashKey  [16]byte      // for the suppressions

	hasDrafts bool // the database has their table
}

// statement may be none.
type statement struct {
	sql       string
	arguments []any
}

func (s statement) queue(to *pgx.Batch) {
	if s.sql != "" {
		to.Queue(s.sql, s.arguments...)
	}
}

func (f flush) queueEvents(to *pgx.Batch) {
	if f.events.sql != "" {
		to.Queue(feed.SQLRaise, f.stamp)
		f.events.queue(to)
	}
}

// queueAdvance adds the compare-and-set of the cursor.
func (f flush) queueAdvance(to *pgx.Batch) {
	if f.written != nil {
		to.Queue(sqlFenceByTime, f.stream.Incarnation, int32(f.stream.Shard), f.since)
		to.Queue(`SELECT now()`).QueryRow(func(row pgx.Row) error { return row.Scan(f.written) })
	}
	if arguments := []any{f.stream.Incarnation, int32(f.stream.Shard), int64(f.from), int64(f.to)}; f.watches != 0 {
		to.Queue(sqlAdvanceWatched, append(arguments, f.watches)...)
	} else {
		to.Queue(sqlAdvance, arguments...)
	}
	f.aside.queue(to)
}

// write does the flush and returns how many rows PostgreSQL refused. Unless it is
// errFenced, an error leaves open what happened: read the cursor.
func (s *Sink) write(ctx context.Context, f flush) (refused int, err error) {
	err = s.writeAtOnce(ctx, f)
	if _, ok := refusal(err); ok {
		refused, err = s.writeBisecting(ctx, f)
	}
	switch {
	case isFenced(err):
		return 0, errFenced
	case err != nil:
		return 0, fmt.Errorf("flush: %w", err)
	}
	return refused, nil
}

// roundTrip limits the time of a single exchange. A whole flush may take longer, as long as
// it makes progress.
func (s *Sink) roundTrip(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.roundTripMax())
	defer cancel()
	return do(ctx)
}

// pieceRows are the rows of one round trip: some 100 KB, and 20 ms for PostgreSQL.
const pieceRows = 2048

// writeAtOnce does everything in one transaction.
func (s *Sink) writeAtOnce(ctx context.Context, f flush) error {
	p, err := s.newPipeline(ctx, f)
	if err != nil {
		return err
	}
	defer p.close()
	return p.commit(ctx, f)
}

// pipeline is a transaction that takes one round trip a piece. If this node is
// suspended in the middle, PostgreSQL is most likely waiting for the next piece, and
// idle_in_transaction_session_timeout frees the cursor for the next leader; a long pipeline
// that stops half-sent has no time limit there. A small flush is one round trip.
type pipeline struct {
	sink    *Sink
	conn    *pgxpool.Conn
	batch   *pgx.Batch // not sent yet
	queued  int        // rows in it
	rowsMax int
	inserts *shortcut
	trips   *atomic.Int64
}

func (s *Sink) newPipeline(ctx context.Context, f flush) (*pipeline, error) {
	p := &pipeline{sink: s, batch: &pgx.Batch{}, rowsMax: min(f.rowsMax, pieceRows), inserts: f.inserts, trips: f.trips}
	s.pool.Queue(p.batch)
	return p, s.roundTrip(ctx, func(ctx context.Context) (err error) { // it may ping an idle connection
		p.conn, err = s.pool.Acquire(ctx)
		return err
	})
}

// close rolls back unless the transaction is committed: the pool closes such a connection.
func (p *pipeline) close() { p.conn.Release() }

func (p *pipeline) send(ctx context.Context) error {
	batch := p.batch
	p.batch, p.queued = &pgx.Batch{}, 0
	if p.trips != nil {
		p.trips.Add(1)
	}
	return p.sink.roundTrip(ctx, func(ctx context.Context) error { return p.conn.SendBatch(ctx, batch).Close() })
}

// add writes the rows. The last piece may stay in the batch.
func (p *pipeline) add(ctx context.Context, work folded) error {
	for _, r := range work.inOrder() {
		if r.op == fsm.OpPut { // they come last
			if done, err := p.tryInsert(ctx, r); done || err != nil {
				return err
			}
		}
		for piece := range r.pieces(p.rowsMax) {
			if p.queued > 0 && p.queued+piece.len() > p.rowsMax {
				if err := p.send(ctx); err != nil {
					return err
				}
			}
			if sql, arguments, ok := piece.cleanup(); ok {
				p.batch.Queue(sql, arguments...)
			}
			sql, arguments := piece.statement(p.sink.schema.puts())
			p.batch.Queue(sql, arguments...)
			p.queued += piece.len()
		}
	}
	return nil
}

// commit ends the transaction with a flush.
func (p *pipeline) commit(ctx context.Context, f flush) error {
	f.queueAdvance(p.batch)
	if err := p.add(ctx, f.work); err != nil {
		return err
	}
	for s := range f.appending() {
		s.queue(p.batch)
		if err := p.send(ctx); err != nil {
			return err
		}
	}
	f.queueSuppressions(p.batch)
	if f.finally.queue(p.batch); f.result != nil {
		p.batch.QueuedQueries[p.batch.Len()-1].QueryRow(func(row pgx.Row) error { return row.Scan(f.result) })
	}
	f.queueEvents(p.batch)
	p.batch.Queue(`COMMIT`) // not reached after an error
	return p.send(ctx)
}
