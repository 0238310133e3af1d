package feed

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// Anew is the position of a webhook that has had nothing from this cluster since it was restored. [Feed.Read] refuses it.
const Anew = "anew"

// SQLResetWebhooks gives all webhooks a position that [Feed.Read] refuses.
const SQLResetWebhooks = `UPDATE headcount_webhooks SET after = 'lost' WHERE NOT starts_with(name, '` + subscriptionsName + `')`

// positionKey gives a cluster that was restored positions of its own: the database may have gone back with it.
func (f *Feed) positionKey(name string) string {
	if c := f.Facts(); c.WebhooksAnew {
		return name + "@" + c.Incarnation
	}
	return name
}

const sqlPosition = `SELECT coalesce(max(after), $2) FROM headcount_webhooks WHERE name = $1`

// Position returns the cursor that is stored for a webhook, or "". The stored cursor may have been lost in a gap. So after a gap,
// a webhook without a stored cursor gets a cursor for which [Feed.Read] returns [ErrGone].
func (f *Feed) Position(ctx context.Context, name string) (after string, err error) {
	err = f.view(ctx, func(ctx context.Context, tx pgx.Tx, s state) error {
		if !s.migrated {
			return nil
		}
		if f.Facts().WebhooksAnew && s.revision != 0 {
			after = Anew
		} else if s.tailIsGap {
			after = cursor{}.String()
		}
		return tx.QueryRow(ctx, sqlPosition, f.positionKey(name), after).Scan(&after)
	})
	return after, err
}

// A position that is gone from the database is not stored again, unless it never was there.
const sqlMove = `
WITH moved AS (UPDATE headcount_webhooks SET after = $3 WHERE name = $1 AND after = $2 RETURNING 1),
     first AS (INSERT INTO headcount_webhooks SELECT $1, $3 WHERE $4 ON CONFLICT DO NOTHING RETURNING 1)
SELECT EXISTS (TABLE moved) OR EXISTS (TABLE first)`

// Move sets a webhook's position by compare-and-set.
func (f *Feed) Move(ctx context.Context, name, from, to string) (moved bool, err error) {
	return f.do(ctx, sqlMove, f.positionKey(name), from, to, from == "" || from == Anew || from == cursor{}.String())
}
