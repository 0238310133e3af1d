package writer

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pgurl"
	"headcount/pgsink/internal/migrate"
)

const sqlHashKey = `INSERT INTO headcount_hash_keys (fingerprint, hash_key) VALUES ($1, $2) ON CONFLICT DO NOTHING`

// storeHashKey stores the key under the cluster's incarnation. The key decides who is in a sample, so a cluster that is restored
// from the database alone needs it, also if nobody is suppressed.
func (w *Writer) storeHashKey(ctx context.Context) error {
	if w.shard.Number != 0 || !w.node.Schema.Has(migrate.Suppressions) {
		return nil
	}
	err := w.node.DB.Brief(ctx, pgurl.Tx{}, func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, sqlHashKey, []byte(w.shard.Incarnation), w.shard.HashKey[:])
		return err
	})
	if err != nil {
		return fmt.Errorf("store the hash key: %w", err)
	}
	return nil
}
