package readback

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/database"
)

// Remains mirrors pgsink.Remains, which explains the fields.
type Remains struct {
	Incarnation  string
	HashKey      [16]byte
	Suppressions int64
	IsLastKey    bool
}

// sqlHashKey finds the key with the most suppressions, or else the one that the cluster with an incarnation has stored.
const sqlHashKey = `
SELECT hash_key, users, hash_key IN (SELECT hash_key FROM headcount_hash_keys WHERE fingerprint = $1) FROM (
    SELECT hash_key, count(*) AS users FROM headcount_hash_keys JOIN headcount_suppressions USING (fingerprint)
    WHERE until > now() GROUP BY hash_key
    UNION ALL SELECT hash_key, 0 FROM headcount_hash_keys WHERE fingerprint = $1
) AS keys WHERE length(hash_key) = 16 ORDER BY users DESC, hash_key LIMIT 1`

// ReadRemains reads the [Remains] from the database. It returns an error if no cluster has copied to it. It changes nothing.
func ReadRemains(ctx context.Context, config *pgx.ConnConfig) (r Remains, err error) {
	conn, err := pgurl.Dial(ctx, config)
	if err != nil {
		return r, err
	}
	defer pgurl.End(conn.Close)
	tx, err := conn.BeginTx(ctx, pgurl.Of(conn).Begin(pgurl.Tx{Snapshot: true}))
	if err != nil {
		return r, fmt.Errorf("read the cursors: %w", err)
	}
	defer pgurl.End(tx.Rollback)
	if _, err := tx.Exec(ctx, pglayout.SQLAllowPolicies); err != nil {
		return r, err
	}
	r.Incarnation, err = pglayout.LastIncarnation(ctx, tx)
	if err == nil && r.Incarnation == "" || database.IsSchemaMissing(err) {
		return r, errors.New("no cluster has copied to this database: check the URL. To count the rows of another table, start the nodes and run headcount import")
	}
	if err != nil {
		return r, fmt.Errorf("read the cursors: %w", err)
	}
	var key []byte
	err = tx.QueryRow(ctx, sqlHashKey, []byte(r.Incarnation)).Scan(&key, &r.Suppressions, &r.IsLastKey)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) && !database.IsSchemaMissing(err) {
		return r, fmt.Errorf("read the hash key, for which the role needs GRANT SELECT ON headcount_hash_keys: %w", err)
	}
	copy(r.HashKey[:], key)
	return r, nil
}
