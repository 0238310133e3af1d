package writer

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"headcount/fsm"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/database"
)

// refusedRow is a row that PostgreSQL does not take, and why.
type refusedRow struct {
	batch.Rows // exactly one
	reason     *pgconn.PgError
}

// oneByOneRows are few enough to try each by itself, which takes a tenth of a millisecond
// each and one round trip in all.
const oneByOneRows = 512

// bisectRows is addRows for a flush of which PostgreSQL refuses some rows. It tries all rows of an op, after an error each
// half of them, and at last oneByOneRows or fewer one by one.
func (t *transaction) bisectRows(ctx context.Context, e batch.Effect) error {
	t.pending.Queue(`SET CONSTRAINTS ALL IMMEDIATE`) // so that they refuse a row, and not the commit
	t.queue(cleanup(e.Erases))
	t.queue(cleanup(e.Deletes))
	if err := t.send(ctx); err != nil {
		return err
	}
	for _, r := range e.InOrder() {
		err := t.bisect(ctx, r, t.w.RowsMax())
		if err == nil && r.Op == fsm.OpErase { // before the puts, which are later writes
			err = t.eraseFromDrafts(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sqlEraseFromDrafts may also match a title that only looks like a draft's title, which does no harm.
const sqlEraseFromDrafts = `DELETE FROM users WHERE id = ANY ($1::text[]) AND segment ~ '\.new-[A-Z2-7]{16}$'`

// eraseFromDrafts takes the users whose erasures were refused out of the drafts at least. A replacement would otherwise make
// them members again, and tell the feed.
func (t *transaction) eraseFromDrafts(ctx context.Context) error {
	var ids []string
	for _, row := range t.refused {
		if row.Op == fsm.OpErase {
			ids = append(ids, row.IDs[0])
		}
	}
	if len(ids) == 0 {
		return nil
	}
	t.pending.Queue(`SAVEPOINT attempt`)
	t.pending.Queue(sqlEraseFromDrafts, ids)
	t.pending.Queue(`RELEASE SAVEPOINT attempt`)
	err := t.send(ctx)
	if _, refused := database.Refusal(err); refused {
		return t.undo(ctx)
	}
	return err
}

func (t *transaction) bisect(ctx context.Context, r batch.Rows, pieceRows int) error {
	for piece := range r.Pieces(pieceRows) {
		if err := t.try(ctx, piece); err != nil {
			return err
		}
	}
	return nil
}

func (t *transaction) try(ctx context.Context, r batch.Rows) error {
	t.pending.Queue(`SAVEPOINT attempt`)
	t.queue(t.w.statement(r))
	t.pending.Queue(`RELEASE SAVEPOINT attempt`)
	err := t.send(ctx)
	if _, refused := database.Refusal(err); !refused {
		return err // nil, or nothing that a smaller statement would avoid
	}
	if err := t.undo(ctx); err != nil {
		return err
	}
	if r.Len() <= oneByOneRows {
		return t.oneByOne(ctx, r)
	}
	return t.bisect(ctx, r, (r.Len()+1)/2)
}

const sqlOneByOne = `SELECT place, state, message, detail FROM headcount_one_by_one($1, $2, $3, $4)`

func (t *transaction) oneByOne(ctx context.Context, r batch.Rows) error {
	t.pending.Queue(sqlOneByOne, t.w.statement(r).SQL, asBytes(r.IDs), asBytes(r.Segments), r.Expiries).Query(func(failed pgx.Rows) error {
		var ordinal int // from 1
		scanned := pgconn.PgError{Severity: "ERROR"}
		_, err := pgx.ForEachRow(failed, []any{&ordinal, &scanned.Code, &scanned.Message, &scanned.Detail}, func() error {
			reason := scanned
			if _, ok := database.Refusal(&reason); !ok {
				return &reason
			}
			if r.Op == fsm.OpPut || !database.IsUnstorable(&reason) { // what cannot be stored is not there to be ended
				t.refused = append(t.refused, refusedRow{r.Part(ordinal-1, ordinal), &reason})
			}
			return nil
		})
		return err
	})
	return t.send(ctx)
}

// sqlQuarantine dates the rows itself, since the transaction may have begun long before, and a row must be later than the rows
// that an operator has seen already.
const sqlQuarantine = `
INSERT INTO quarantine (op, id, segment, expiry, sqlstate, error, incarnation, shard, index, at)
SELECT r.op, r.id, r.segment, r.expiry, r.sqlstate, r.error, $7, $8, $9, statement_timestamp()
FROM unnest($1::text[], $2::bytea[], $3::bytea[], $4::bigint[], $5::text[], $6::text[])
  AS r (op, id, segment, expiry, sqlstate, error)`

// opNames are the names of the operations in the table quarantine.
var opNames = map[fsm.Op]string{fsm.OpPut: "put", fsm.OpDelete: "delete", fsm.OpErase: "erase"}

func (t *transaction) queueQuarantine(entry uint64) {
	if len(t.refused) == 0 {
		return
	}
	var (
		ops, states, errors []string
		ids, segments       [][]byte
		expiries            []*int64
	)
	for _, row := range t.refused {
		ops = append(ops, opNames[row.Op])
		ids = append(ids, []byte(row.IDs[0]))
		segment, expiry := []byte{}, (*int64)(nil)
		if row.Op != fsm.OpErase {
			segment = []byte(row.Segments[0])
		}
		if row.Op == fsm.OpPut {
			expiry = &row.Expiries[0]
		}
		segments = append(segments, segment)
		expiries = append(expiries, expiry)
		states = append(states, row.reason.Code)
		errors = append(errors, explanation(row.reason))
	}
	t.pending.Queue(sqlQuarantine, ops, ids, segments, expiries, states, errors, t.w.shard.Incarnation, int32(t.w.shard.Number), int64(entry))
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
