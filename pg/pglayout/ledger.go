package pglayout

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// Ledger has, by title, the segments that were lately emptied or replaced.
//
// Each shard copies such a change by itself, so the database has half of it for a while, and for good if the logs are lost then.
// The transaction that changes the rows therefore leaves a receipt, which says for what fraction of all users it has done so. The
// change is whole once the fractions add up to one. That needs no knowledge of the cluster that wrote them.
//
// Receipts are rows in the table of the cursors, for the reason given at [SQLNoteGap], and seem older than any cursor. The
// cluster deletes them within seconds, unless the change stays incomplete.
type Ledger map[string]Receipts

// Receipts are the receipts of one segment, the latest first. A shard has at most one.
type Receipts []Receipt

// Receipt is the last change of a segment in one shard.
type Receipt struct {
	Number uint64 // of the replacement; 0: it was emptied
	Parts  uint64 // the shard had one in so many users; 0: it has only begun

	id string
}

const partsMax = 1<<16 - 1

// Encode returns the receipt for [SQLNoteReceipts].
func (r Receipt) Encode() int64 { return int64(r.Number*(partsMax+1) + min(r.Parts, partsMax)) }

// IsWhole reports whether all shards have completed the latest change.
func (all Receipts) IsWhole() bool {
	missing := 1.0
	for _, r := range all {
		if r.Number == all[0].Number && r.Parts > 0 {
			missing -= 1 / float64(r.Parts)
		}
	}
	return len(all) == 0 || missing < 1e-9
}

// IsMidway reports whether a shard has begun a change, and not completed it.
func (all Receipts) IsMidway() bool {
	return slices.ContainsFunc(all, func(r Receipt) bool { return r.Parts == 0 })
}

const (
	sqlReceiptKey = `'receipt ' || encode(title, 'hex')` // the database's encoding may lack a character

	// SQLNoteReceipts takes a shard, distinct titles, and their receipts.
	SQLNoteReceipts = `
INSERT INTO headcount_cursor SELECT ` + sqlReceiptKey + `, $1::integer, receipt, now() - interval '1000000 hours'
FROM unnest($2::bytea[], $3::bigint[]) AS k (title, receipt)
ON CONFLICT (incarnation, shard) DO UPDATE SET index = excluded.index, updated_at = excluded.updated_at`

	sqlLedger = `
SELECT decode(substr(incarnation, 9), 'hex'), index, ` + sqlGapID + ` FROM headcount_cursor
WHERE incarnation LIKE 'receipt %' AND ($1::text[] IS NULL OR incarnation = ANY ($1)) ORDER BY updated_at DESC`

	// A row that is locked is about to be another receipt, and waiting for it could deadlock with the flush.
	sqlDropReceipts = `
DELETE FROM headcount_cursor WHERE (incarnation, shard) IN (
    SELECT incarnation, shard FROM headcount_cursor WHERE ` + sqlGapID + ` IN (SELECT unnest($1::text[])) FOR UPDATE SKIP LOCKED)`
)

// ReadLedger returns the receipts of some segments. Without titles, it returns all.
func ReadLedger(ctx context.Context, tx pgx.Tx, titles ...string) (Ledger, error) {
	var keys []string
	for _, title := range titles {
		keys = append(keys, fmt.Sprintf("receipt %x", title))
	}
	ledger := make(Ledger)
	var title []byte
	var encoded uint64
	var id string
	rows, _ := tx.Query(ctx, sqlLedger, pgx.QueryExecModeExec, keys) // the rows have the error too
	_, err := pgx.ForEachRow(rows, []any{&title, &encoded, &id}, func() error {
		ledger[string(title)] = append(ledger[string(title)], Receipt{encoded / (partsMax + 1), encoded & partsMax, id})
		return nil
	})
	return ledger, err
}

// Incomplete returns the sorted titles of the segments that are only partly emptied or replaced in the database.
func (l Ledger) Incomplete() (titles []string) {
	for title, receipts := range l {
		if !receipts.IsWhole() {
			titles = append(titles, title)
		}
	}
	slices.Sort(titles)
	return titles
}

// DropReceipts deletes the receipts that have not changed since they were read.
func DropReceipts(ctx context.Context, tx pgx.Tx, receipts []Receipt) error {
	var ids []string
	for _, r := range receipts {
		ids = append(ids, r.id)
	}
	_, err := tx.Exec(ctx, sqlDropReceipts, pgx.QueryExecModeExec, ids)
	return err
}
