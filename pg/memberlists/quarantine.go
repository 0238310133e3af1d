package memberlists

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
	"headcount/pg/pgurl"
)

// Quarantined is a segment with writes that PostgreSQL has refused. The cursors have passed those writes all the same.
type Quarantined struct {
	Segment    string  `json:"segment"`    // "" for erasures, and for the rows beyond quarantineRowsMax
	AgeSeconds float64 `json:"ageSeconds"` // of the latest refusal; an age, so that no two clocks are compared
}

// quarantineRowsMax is how many of the newest rows are read. That takes milliseconds, however large the table is.
const quarantineRowsMax = 10_000

const sqlQuarantined = `
SELECT segment, date_part('epoch', clock_timestamp() - max(at)) FROM (
	(SELECT segment, expiry, at FROM quarantine ORDER BY number DESC LIMIT $1)
	UNION ALL (SELECT ''::bytea, NULL::bigint, at FROM quarantine ORDER BY number DESC OFFSET $1 LIMIT 1)
) AS newest WHERE expiry IS NULL OR expiry > date_part('epoch', now()) GROUP BY segment ORDER BY segment`

func readQuarantined(ctx context.Context, tx pgx.Tx) (all []Quarantined, _ error) {
	var title []byte
	var age float64
	rows, _ := tx.Query(ctx, sqlQuarantined, pgx.QueryExecModeExec, quarantineRowsMax) // the rows have the error too
	_, err := pgx.ForEachRow(rows, []any{&title, &age}, func() error {
		all = append(all, Quarantined{string(title), age})
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("reading the table quarantine: %w", err)
	}
	return all, nil
}

// Quarantined returns the segments that have writes in the table quarantine, except for additions that have expired.
func (db *Database) Quarantined(ctx context.Context) ([]Quarantined, error) {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	tx, err := db.Start(ctx)
	if err != nil {
		return nil, err
	}
	defer pgurl.End(tx.Rollback)
	return readQuarantined(ctx, tx)
}

// searchedRowsMax bounds what a list reads of the table, which has no index of segments. With more rows, every list may lack members.
const searchedRowsMax = 250_000

const sqlQuarantinedSegments = `
SELECT segment, count(*), bool_or(expiry IS NULL OR expiry > date_part('epoch', now()))
FROM (SELECT segment, expiry FROM quarantine LIMIT $1::bigint + 1) AS searched GROUP BY segment`

// checkQuarantine returns [ErrQuarantine] if PostgreSQL has refused writes of the list's segments. The audit misses them before
// the last page, and among pending writes. A refused erasure concerns no list, because memory keeps that user out.
func (s *selection) checkQuarantine(ctx context.Context) error {
	var title []byte
	var count, searched int64
	var isLive, found bool
	rows, _ := s.tx.Query(ctx, sqlQuarantinedSegments, pgx.QueryExecModeExec, searchedRowsMax) // the rows have the error too
	_, err := pgx.ForEachRow(rows, []any{&title, &count, &isLive}, func() error {
		searched += count
		found = found || isLive && s.named.Narrowest(string(title)) != audience.None
		return nil
	})
	if err != nil {
		return fmt.Errorf("reading the table quarantine: %w", err)
	}
	if found || searched > searchedRowsMax {
		return ErrQuarantine
	}
	return nil
}
