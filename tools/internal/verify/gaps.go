package verify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pglayout"
	"headcount/internal/pgurl"
	"headcount/tools/internal/display"
	"headcount/tools/internal/pgread"
)

// closeGaps deletes the notes of gaps if PostgreSQL has the cluster's memberships and no others. Equal counts do not
// show that: a lost erasure makes up for a lost addition, and a lost renewal changes no count.
func (v *verifier) closeGaps(ctx context.Context) error {
	notes, err := v.readGaps(ctx)
	if err != nil {
		return fmt.Errorf("nothing was compared: %w", err)
	}
	if len(notes) == 0 {
		fmt.Fprintln(v.o.Out, "PostgreSQL has no gap to close")
		return v.run(ctx)
	}
	if err := v.compareAll(ctx); err != nil {
		return fmt.Errorf("the gaps stay open: %w", err)
	}
	var closed int64
	err = pgurl.Transact(ctx, v.database, pgurl.Tx{}, func(tx pgx.Tx) (err error) {
		closed, err = pglayout.CloseGaps(ctx, tx, notes)
		return err
	})
	if err != nil {
		return fmt.Errorf("all is equal, but the gaps may still be open: run this again: %w", err)
	}
	if left, err := v.readGaps(ctx); err != nil {
		return err
	} else if len(left) > 0 {
		return errors.New("PostgreSQL has got another gap meanwhile, which stays open: run this again")
	}
	fmt.Fprintf(v.o.Out, "every membership is equal: closed %s\n", display.Counted(closed, "gap"))
	return nil
}

// compareAll counts last. A surplus row can hide a missing one from the counts, and then expire or be deleted before it
// is looked up. But once no row is surplus, none becomes so.
func (v *verifier) compareAll(ctx context.Context) error {
	rows := v.compareRows(ctx)
	if rows != nil && !errors.Is(rows, ErrDifferent) {
		return rows
	}
	v.deadline = time.Now().Add(v.o.Wait)
	counts := v.run(ctx)
	if counts != nil && !errors.Is(counts, ErrDifferent) && !errors.Is(counts, ErrUndecided) {
		return counts // such as a token with a prefix, to which rows only seem to differ
	}
	return errors.Join(rows, counts)
}

// readGaps fails unless the database is the cluster's copy, and the notes may be deleted.
func (v *verifier) readGaps(ctx context.Context) (notes []string, err error) {
	status, err := v.headcount.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	var has pglayout.Copy
	var mayDelete bool
	err = pgread.Snapshot(ctx, v.database, time.UTC, func(tx pgx.Tx) (err error) {
		if has, err = pglayout.ReadCopy(ctx, tx, status.Cluster.Incarnation); err == nil {
			_, mayDelete, err = pglayout.Privilege(ctx, tx, "DELETE")
		}
		return err
	})
	switch {
	case err != nil:
		return nil, fmt.Errorf("reading the gaps: %w: give --dsn the database and the role of the nodes", err)
	case len(has.Progress) == 0:
		return nil, errors.New("the cluster does not copy to this database: check --dsn and --url")
	case !mayDelete:
		return nil, errors.New("this role may not delete from headcount_cursor: give --dsn the role of the nodes")
	}
	return has.Gaps, nil
}
