package peers

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/testenv/population"
)

const (
	postgresLoadTimeout = 2 * time.Hour

	// postgresIndexes selects statements that drop the indexes of users, and statements that make them again.
	postgresIndexes = `
SELECT string_agg(CASE WHEN indisprimary THEN 'ALTER TABLE users DROP CONSTRAINT ' ELSE 'DROP INDEX ' END || indexrelid::regclass, ';'),
       string_agg(pg_get_indexdef(indexrelid) ||
                  CASE WHEN indisprimary THEN '; ALTER TABLE users ADD PRIMARY KEY USING INDEX ' || indexrelid::regclass ELSE '' END, ';')
FROM pg_index WHERE indrelid = 'users'::regclass`

	renewalPages  = 8192 // at a time: they fit into the shared buffers
	renewalPasses = 10
	RenewalDays   = 1

	// postgresRenewal renews a fraction of the rows in some pages that are still as the COPY has written them.
	postgresRenewal = `
UPDATE users SET expired_segment = expired_segment + interval '%d hours'
WHERE ctid >= '(%d,0)' AND ctid < '(%d,0)' AND xmin = '%s' AND random() < 1 / %d::float8`
)

// WithoutIndexes has the table users filled while it has no indexes, whichever those are, and then builds them. Its
// triggers stay.
func WithoutIndexes(ctx context.Context, conn *pgx.Conn, fill func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, postgresLoadTimeout)
	defer cancel()
	var drop, build string
	if err := conn.QueryRow(ctx, postgresIndexes).Scan(&drop, &build); err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, drop); err != nil {
		return err
	}
	if err := fill(ctx); err != nil {
		return err
	}
	for _, statement := range []string{"SET maintenance_work_mem = '2GB'", "VACUUM users", build, "ANALYZE users", "CHECKPOINT"} {
		if _, err := conn.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// CopyPopulation writes a row for each membership, in one transaction. Expiries are in Unix seconds.
func CopyPopulation(ctx context.Context, conn *pgx.Conn, people *population.Population, expiry func(population.Membership) int64) error {
	rows := pgx.CopyFromSlice(people.Memberships, func(i int) ([]any, error) {
		m := people.At(i)
		return []any{population.AppendID(make([]byte, 0, 16), m.User), people.Titles[m.Segment], time.Unix(expiry(m), 0)}, nil
	})
	_, err := conn.CopyFrom(ctx, pgx.Identifier{"users"}, []string{"id", "segment", "expired_segment"}, rows)
	return err
}

// RenewPopulation moves each expiry that [CopyPopulation] has written by [RenewalDays]. It takes the rows of a page in
// several transactions, so that later ones reuse the room that earlier ones free, as scattered renewals do.
func RenewPopulation(ctx context.Context, conn *pgx.Conn) error {
	var copied string // the transaction
	var pages int
	const sql = `SELECT xmin::text, pg_relation_size('users') / current_setting('block_size')::int FROM users LIMIT 1`
	if err := conn.QueryRow(ctx, sql).Scan(&copied, &pages); err != nil {
		return err
	}
	for first := 0; first < pages; first += renewalPages {
		for left := renewalPasses; left > 0; left-- {
			if _, err := conn.Exec(ctx, fmt.Sprintf(postgresRenewal, 24*RenewalDays, first, first+renewalPages, copied, left)); err != nil {
				return err
			}
		}
	}
	return nil
}
