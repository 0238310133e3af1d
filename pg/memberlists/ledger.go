package memberlists

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// Ledger returns the database's receipts. If there are any, it also returns the result of [Database.Copy] for the same snapshot.
func (db *Database) Ledger(ctx context.Context, incarnation string) (ledger pglayout.Ledger, has pglayout.Copy, err error) {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	err = db.pool.Transact(ctx, listing, func(tx pgx.Tx) error {
		if ledger, err = pglayout.ReadLedger(ctx, tx); len(ledger) > 0 && err == nil {
			has, err = pglayout.ReadCopy(ctx, tx, incarnation)
		}
		return err
	})
	return ledger, has, err
}

// DropReceipts runs [pglayout.DropReceipts] in a transaction of its own.
func (db *Database) DropReceipts(ctx context.Context, receipts []pglayout.Receipt) error {
	if len(receipts) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	return db.pool.Transact(ctx, pgurl.Tx{}, func(tx pgx.Tx) error { return pglayout.DropReceipts(ctx, tx, receipts) })
}

// RequireWhole returns an [ErrBehind] if a segment of the operands is only partly emptied or replaced in the transaction's snapshot.
// No operands stand for all segments.
func RequireWhole(ctx context.Context, tx pgx.Tx, operands audience.Operands) error {
	var titles []string // none: all
	if !operands.Has(audience.Category) {
		titles = operands.Names(audience.Segment)
	}
	ledger, err := pglayout.ReadLedger(ctx, tx, titles...)
	if err != nil {
		return err
	}
	for _, title := range ledger.Incomplete() {
		if len(operands) == 0 || operands.Match(title) {
			return fmt.Errorf("%w: segment %q is only partly emptied or replaced there", ErrBehind, title)
		}
	}
	return nil
}
