package verify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/tools/display"
	"headcount/tools/pgread"
)

// closeGaps deletes the notes of gaps if PostgreSQL has the cluster's memberships and no others.
func (v *verifier) closeGaps(ctx context.Context) error {
	notes, err := v.readGaps(ctx)
	if err != nil {
		return fmt.Errorf("nothing was compared: %w", err)
	}
	if len(notes) == 0 {
		fmt.Fprintln(v.o.Out, "PostgreSQL has no gap to close")
		return v.run(ctx)
	}
	if err := v.run(ctx); err != nil {
		return fmt.Errorf("the gaps stay open: %w", err)
	}
	var closed int64
	err = pgurl.Transact(ctx, v.database, pgurl.Tx{}, func(tx pgx.Tx) (err error) {
		if _, err := tx.Exec(ctx, pglayout.SQLAllowPolicies); err != nil {
			return err
		}
		closed, err = pglayout.CloseGaps(ctx, tx, notes)
		return err
	})
	if err != nil {
		return fmt.Errorf("all memberships are equal, but the gaps may still be open: run this command again: %w", err)
	}
	if left, err := v.readGaps(ctx); err != nil {
		return err
	} else if len(left) > 0 {
		return errors.New("a new gap appeared in PostgreSQL during the comparison, and stays open: run this command again")
	}
	fmt.Fprintf(v.o.Out, "every membership is equal: closed %s\n", display.Counted(closed, "gap"))
	fmt.Fprintln(v.o.Out, "warning: suppressions cannot be compared, so repeat every suppression and every headcount unsuppress that may have been lost in the gap. "+
		"Otherwise a resync suppresses and erases such a user again, and a restore may lack a suppression")
	return nil
}

// readGaps fails unless the database is the cluster's copy, and the notes may be deleted.
func (v *verifier) readGaps(ctx context.Context) (notes []string, err error) {
	var has pglayout.Copy
	var mayDelete bool
	err = pgread.Snapshot(ctx, v.database, time.UTC, func(tx pgx.Tx) (err error) {
		if has, err = pglayout.ReadCopy(ctx, tx, v.status.Cluster.Incarnation); err == nil {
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
