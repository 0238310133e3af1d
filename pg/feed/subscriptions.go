package feed

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"
)

// Subscriptions has, by the name of a webhook, the segments whose events it may get from its position on. An entry
// without titles stands for all segments.
type Subscriptions map[string][]string

// subscriptionsName is the row of headcount_webhooks that holds the [Subscriptions] as JSON. No webhook can have this name.
const subscriptionsName = "(subscriptions)"

// ErrNoTables is the error of [Feed.Subscribe] for a database that has never had a feed.
var ErrNoTables = errors.New("the database does not have the tables of the feed yet")

// Subscribe applies change to the stored subscriptions, and returns the result. A database that has none begins with first.
// change may be called more than once, and must not write to the lists of titles.
func (f *Feed) Subscribe(ctx context.Context, first Subscriptions, change func(Subscriptions)) (Subscriptions, error) {
	for {
		var stored string
		err := f.view(ctx, func(ctx context.Context, tx pgx.Tx, s state) error {
			if !s.migrated {
				return ErrNoTables
			}
			return tx.QueryRow(ctx, sqlPosition, f.positionKey(subscriptionsName), "").Scan(&stored)
		})
		if err != nil {
			return nil, err
		}
		var all Subscriptions
		if json.Unmarshal([]byte(stored), &all) != nil || all == nil {
			all = Subscriptions{}
			maps.Copy(all, first)
		}
		change(all)
		text, _ := json.Marshal(all) // strings cannot fail
		if string(text) == stored {
			return all, nil
		}
		if moved, err := f.Move(ctx, subscriptionsName, stored, string(text)); moved || err != nil {
			return all, err
		}
	}
}

// HasCopied reports whether the feed has the events of all writes up to a time. After a gap, it will get no more of them.
func (f *Feed) HasCopied(ctx context.Context, until int64) (bool, error) {
	var oldest int64
	err := f.view(ctx, func(ctx context.Context, tx pgx.Tx, _ state) (err error) {
		oldest, err = f.oldest(ctx, tx)
		return err
	})
	if errors.Is(err, errGap) {
		return true, nil
	}
	return err == nil && oldest > until, err
}

// HadEvents reports whether one of some segments has ever had an event. Without titles, it looks at all segments. It leaves
// out those in except.
func (f *Feed) HadEvents(ctx context.Context, titles, except []string) (bool, error) {
	const sql = `SELECT EXISTS (SELECT FROM headcount_change_days WHERE ` + sqlChosen + ` AND segment <> ALL ($3::text[]))`
	return f.do(ctx, sql, "", titles, slices.Concat([]string{""}, except)) // an empty slice would be NULL
}
