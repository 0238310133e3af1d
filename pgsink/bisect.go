package pgsink

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"headcount/fsm"
	"headcount/internal/pgurl"
)

// refusedRow is a row that PostgreSQL does not take, and why.
type refusedRow struct {
	rows   // exactly one
	reason *pgconn.PgError
}

// oneByOneRows are few enough to try each by itself, which takes a tenth of a millisecond
// each and one round trip in all.
const oneByOneRows = 512

// bisection is a flush that finds the rows that PostgreSQL refuses: it tries all rows of an
// op, after an error each half of them, and at last oneByOneRows or fewer one by one. It is
// one transaction, in which the refused rows go to the quarantine and the cursor moves.
type bisection struct {
	sink    *Sink
	tx      pgx.Tx
	refused []refusedRow
}

// writeBisecting does a flush that writeAtOnce could not do because of its data.
func (s *Sink) writeBisecting(ctx context.Context, f flush) (refused int, err error) {
	b := bisection{sink: s}
	begin := func(ctx context.Context) (err error) {
		b.tx, err = s.pool.Start(ctx, pgurl.Tx{})
		return err
	}
	if err := s.roundTrip(ctx, begin); err != nil {
		return 0, err
	}
	defer pgurl.End(b.tx.Rollback)
	if err := b.prepare(ctx, f); err != nil {
		return 0, err
	}
	for _, r := range f.work.inOrder() {
		for piece := range r.pieces(f.rowsMax) {
			if err := b.apply(ctx, piece); err != nil {
				return 0, err
			}
		}
	}
	if err := b.quarantine(ctx, f); err != nil {
		return 0, err
	}
	if err := b.commit(ctx, f); err != nil {
		return 0, err
	}
	if len(b.refused) > 0 {
		s.o.Logger.Warn("PostgreSQL refuses rows: they are in the table quarantine",
			"shard", f.stream.Shard, "rows", len(b.refused), "sqlstate", b.refused[0].reason.Code)
	}
	return len(b.refused), nil
}

func (b *bisection) commit(ctx context.Context, f flush) error {
	if f.events.sql == "" {
		return b.sink.roundTrip(ctx, b.tx.Commit)
	}
	last := &pgx.Batch{}
	f.queueEvents(last)
	b.sink.pool.Session.QueueCommit(last) // at once, for the feed's lock
	return b.send(ctx, last)
}

// prepare moves the cursor, has deferred constraints checked with each statement, where the
// row is known, stores the suppressions and chunks, and clears the quarantine of what this flush ends.
func (b *bisection) prepare(ctx context.Context, f flush) error {
	batch := &pgx.Batch{}
	f.queueAdvance(batch)
	batch.Queue(`SET CONSTRAINTS ALL IMMEDIATE`)
	f.queueSuppressions(batch)
	for s := range f.appending() {
		s.queue(batch)
	}
	for _, r := range f.work.inOrder() {
		if sql, arguments, ok := r.cleanup(); ok {
			batch.Queue(sql, arguments...)
		}
	}
	return b.send(ctx, batch)
}

func (b *bisection) send(ctx context.Context, batch *pgx.Batch) error {
	return b.sink.roundTrip(ctx, func(ctx context.Context) error { return b.tx.SendBatch(ctx, batch).Close() })
}

// apply does the rows and sets aside those that PostgreSQL refuses.
func (b *bisection) apply(ctx context.Context, r rows) error {
	err := b.try(ctx, r)
	if _, ok := refusal(err); !ok {
		return err // nil, or nothing that a smaller statement would avoid
	}
	if err := b.undo(ctx); err != nil {
		return err
	}
	if r.len() <= oneByOneRows {
		return b.oneByOne(ctx, r)
	}
	for half := range r.pieces((r.len() + 1) / 2) {
		if err := b.apply(ctx, half); err != nil {
			return err
		}
	}
	return nil
}

// try does the rows after a savepoint: one round trip.
func (b *bisection) try(ctx context.Context, r rows) error {
	batch := &pgx.Batch{}
	batch.Queue(`SAVEPOINT attempt`)
	sql, arguments := r.statement(b.sink.schema.puts())
	batch.Queue(sql, arguments...)
	batch.Queue(`RELEASE SAVEPOINT attempt`)
	return b.send(ctx, batch)
}

func (b *bisection) undo(ctx context.Context) error {
	return b.sink.roundTrip(ctx, func(ctx context.Context) error {
		_, err := b.tx.Exec(ctx, `ROLLBACK TO SAVEPOINT attempt; RELEASE SAVEPOINT attempt`)
		return err
	})
}

const sqlOneByOne = `SELECT place, state, message, detail FROM headcount_one_by_one($1, $2, $3, $4)`

// oneByOne does what apply does, in one round trip.
func (b *bisection) oneByOne(ctx context.Context, r rows) error {
	sql, _ := r.statement(b.sink.schema.puts())
	return b.sink.roundTrip(ctx, func(ctx context.Context) error {
		failed, err := b.tx.Query(ctx, sqlOneByOne, sql, asBytes(r.ids), asBytes(r.segments), r.expiries)
		if err != nil {
			return err
		}
		var place int // from 1
		scanned := pgconn.PgError{Severity: "ERROR"}
		_, err = pgx.ForEachRow(failed, []any{&place, &scanned.Code, &scanned.Message, &scanned.Detail}, func() error {
			reason := scanned
			if _, ok := refusal(&reason); !ok {
				return &reason
			}
			if r.op == fsm.OpPut || !unstorable(&reason) { // what cannot be stored is not there to be ended
				b.refused = append(b.refused, refusedRow{r.part(place-1, place), &reason})
			}
			return nil
		})
		return err
	})
}

// sqlQuarantine is the last statement before the commit. It dates the rows itself, since the transaction may have begun
// long before, and a row must be later than those that an operator has seen already.
const sqlQuarantine = `
INSERT INTO quarantine (op, id, segment, expiry, sqlstate, error, incarnation, shard, index, at)
SELECT r.op, r.id, r.segment, r.expiry, r.sqlstate, r.error, $7, $8, $9, statement_timestamp()
FROM unnest($1::text[], $2::bytea[], $3::bytea[], $4::bigint[], $5::text[], $6::text[])
  AS r (op, id, segment, expiry, sqlstate, error)`

// opNames are those of the table quarantine.
var opNames = map[fsm.Op]string{fsm.OpPut: "put", fsm.OpDelete: "delete", fsm.OpErase: "erase"}

func (b *bisection) quarantine(ctx context.Context, f flush) error {
	if f.finally.sql != "" {
		err := b.sink.roundTrip(ctx, func(ctx context.Context) error {
			_, err := b.tx.Exec(ctx, f.finally.sql, f.finally.arguments...)
			return err
		})
		if err != nil {
			return fmt.Errorf("change the quarantine: %w", err)
		}
	}
	if len(b.refused) == 0 {
		return nil
	}
	var (
		ops, states, errors []string
		ids, segments       [][]byte
		expiries            []*int64
	)
	for _, row := range b.refused {
		ops = append(ops, opNames[row.op])
		ids = append(ids, []byte(row.ids[0]))
		segment, expiry := []byte{}, (*int64)(nil)
		if row.op != fsm.OpErase {
			segment = []byte(row.segments[0])
		}
		if row.op == fsm.OpPut {
			expiry = &row.expiries[0]
		}
		segments = append(segments, segment)
		expiries = append(expiries, expiry)
		states = append(states, row.reason.Code)
		errors = append(errors, explanation(row.reason))
	}
	err := b.sink.roundTrip(ctx, func(ctx context.Context) error {
		_, err := b.tx.Exec(ctx, sqlQuarantine, ops, ids, segments, expiries, states, errors,
			f.stream.Incarnation, int32(f.stream.Shard), int64(f.entry))
		return err
	})
	if err != nil {
		return fmt.Errorf("quarantine %d rows: %w", len(b.refused), err)
	}
	return nil
}

// explanation is PostgreSQL's message, in a form that it can store.
func explanation(reason *pgconn.PgError) string {
	const bytesMax = 1000
	text := reason.Message
	if reason.Detail != "" {
		text += ": " + reason.Detail
	}
	text = strings.ReplaceAll(text[:min(len(text), bytesMax)], "\x00", "")
	return strings.ToValidUTF8(text, "")
}
