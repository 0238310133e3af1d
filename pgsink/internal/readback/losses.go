package readback

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/database"
)

const (
	// lossesReadMax bounds one reading, with connecting. The server gives up sooner.
	lossesReadMax = 10 * time.Second

	// quarantineCountMax is how many rows are counted. That takes milliseconds, however large the table is.
	quarantineCountMax = 10_000
)

// Quarantine mirrors pgsink.Quarantine, which explains the fields.
type Quarantine struct {
	Rows, Erasures, Deletions int
	More                      bool
	Latest                    time.Time
}

const sqlSumQuarantine = `
SELECT count(*), count(*) FILTER (WHERE op = 'erase'), count(*) FILTER (WHERE op = 'delete'), coalesce(max(at), 'epoch'),
  EXISTS (SELECT FROM quarantine ORDER BY number DESC OFFSET $1)
FROM (SELECT op, at FROM quarantine ORDER BY number DESC LIMIT $1) AS newest`

// ReadLosses reads the recorded gaps, and summarizes the quarantine. It does not migrate: only the copy knows when a database
// without tables is the right database.
func ReadLosses(ctx context.Context, db database.DB) (has pglayout.Copy, q Quarantine, err error) {
	ctx, cancel := context.WithTimeout(ctx, lossesReadMax)
	defer cancel()
	// Each table gets its own transaction, so that the error names what has failed.
	brief := pgurl.Tx{Snapshot: true, Settings: map[string]string{"statement_timeout": "3s"}} // a locked table must not tie up a connection
	err = db.Transact(ctx, brief, func(tx pgx.Tx) error {
		has, err = pglayout.ReadCopy(ctx, tx, "")
		return err
	})
	if err != nil {
		return has, q, fmt.Errorf("read the recorded gaps in the copy: %w", err)
	}
	err = db.Transact(ctx, brief, func(tx pgx.Tx) error {
		// Not prepared, because a plan from when the table was small would sort all of it.
		return tx.QueryRow(ctx, sqlSumQuarantine, pgx.QueryExecModeExec, quarantineCountMax).Scan(&q.Rows, &q.Erasures, &q.Deletions, &q.Latest, &q.More)
	})
	if err != nil {
		return has, q, fmt.Errorf("count the rows of the table quarantine: %w", err)
	}
	return has, q, nil
}
