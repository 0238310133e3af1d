package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// ErrHasRows means that taking a migration back would drop data.
var ErrHasRows = errors.New("going down would drop data")

// dropped is a table, or one column of it, that is lost when a migration is taken back.
type dropped struct{ table, column string }

// droppedBy is by the name of the migration. It lacks headcount_feed, whose one row the migration itself inserts, and
// headcount_hash_keys, which the nodes fill again.
var droppedBy = map[string][]dropped{
	"users":        {{table: "users"}},
	"cursor":       {{table: "headcount_cursor"}},
	"quarantine":   {{table: "quarantine"}},
	"suppressions": {{table: "headcount_suppressions"}},
	"feed": {
		{table: "headcount_changes"},
		{table: "headcount_change_days"},
		{table: "headcount_watches"},
		{table: "headcount_timers"},
		{table: "headcount_webhooks"},
	},
	"large_lists": {{table: "headcount_drafts"}, {table: "headcount_cursor", column: "aside"}},
}

// Down takes back up to steps migrations, newest first. Without force, it takes none back if one of them would drop data.
func Down(ctx context.Context, config *pgx.ConnConfig, steps int, force bool) error {
	return migrating(ctx, config, func(tx pgx.Tx, version int) (done bool, err error) {
		if steps == 0 || version == 0 {
			return true, nil
		}
		if !force {
			if err := checkEmpty(ctx, tx, migrations()[max(version-steps, 0):version]); err != nil {
				return false, fmt.Errorf("the schema stays at version %d: %w", version, err)
			}
		}
		steps--
		m := migrations()[version-1]
		if err := step(ctx, tx, m.down, `DELETE FROM headcount_schema WHERE version = $1`, m.version); err != nil {
			return false, fmt.Errorf("migrate down from version %d (%s): %w", m.version, m.name, err)
		}
		return false, nil
	})
}

// checkEmpty fails with [ErrHasRows] unless the migrations can be taken back without a loss. The tables that it has found empty
// stay so until the transaction ends.
func checkEmpty(ctx context.Context, tx pgx.Tx, undone []migration) error {
	if _, err := tx.Exec(ctx, sqlLimitLockWait); err != nil {
		return err
	}
	var filled []string
	for _, m := range slices.Backward(undone) {
		for _, d := range droppedBy[m.name] {
			has, err := d.hasData(ctx, tx, filled == nil) // a refusal need not hold up running nodes
			if err != nil {
				return fmt.Errorf("look for data in %s: %w", d, err)
			}
			if has {
				filled = append(filled, d.String())
			}
		}
	}
	if filled != nil {
		return fmt.Errorf("%w in %s", ErrHasRows, strings.Join(filled, ", "))
	}
	return nil
}

func (d dropped) String() string { return strings.TrimSuffix(d.table+"."+d.column, ".") }

// hasData looks for a row, or for a value in the column. With lock, it first locks the table against writes.
func (d dropped) hasData(ctx context.Context, tx pgx.Tx, lock bool) (has bool, _ error) {
	if lock {
		if _, err := tx.Exec(ctx, `LOCK TABLE `+d.table+` IN SHARE MODE`); err != nil {
			return false, err
		}
	}
	rows := d.table
	if d.column != "" {
		rows += ` WHERE ` + d.column + ` IS NOT NULL`
	}
	err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM `+rows+`)`).Scan(&has)
	return has, err
}
