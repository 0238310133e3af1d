package feed

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/wait"
)

const (
	scanRows  = 200_000 // are searched at once for the events of some segments
	scanMax   = 2 * time.Second
	pollEvery = 250 * time.Millisecond
)

// place is that of an event.
type place struct{ stamp, number int64 }

func (p place) String() string { return fmt.Sprintf("%014x-%012x", p.stamp, p.number) }

// cursor is a place, and how far erasures had been purged when it was handed out. Its reader has not seen those users.
type cursor struct {
	place
	purged int64
}

func (c cursor) String() string {
	if c.purged <= c.number {
		return c.place.String()
	}
	return fmt.Sprintf("%s-%x", c.place, c.purged)
}

func parseCursor(text string) (cursor, error) {
	var numbers [3]int64
	for i, part := range strings.SplitN(text, "-", len(numbers)) {
		numbers[i], _ = strconv.ParseInt(part, 16, 64) // the comparison finds every error
	}
	c := cursor{place{numbers[0], numbers[1]}, numbers[2]}
	if c.String() != text {
		return c, ErrCursor
	}
	return c, nil
}

// view reads a snapshot on one of the readers' connections.
func (f *Feed) view(ctx context.Context, do func(context.Context, pgx.Tx, state) error) error {
	select {
	case f.reading <- struct{}{}:
		defer func() { <-f.reading }()
	case <-time.After(2 * waitMax):
		return errors.New("PostgreSQL has not answered earlier requests")
	case <-ctx.Done():
		return ctx.Err()
	}
	return f.transact(ctx, snapshot, func(ctx context.Context, tx pgx.Tx) error {
		s, err := readState(ctx, tx)
		if err != nil {
			return err
		}
		return do(ctx, tx, s)
	})
}

// Read returns the events after a cursor. It holds no connection while it waits.
func (f *Feed) Read(ctx context.Context, q Query) (p Page, err error) {
	for began := time.Now(); ; q.After = p.Next {
		err = f.view(ctx, func(ctx context.Context, tx pgx.Tx, s state) (err error) {
			p, err = s.page(ctx, tx, q, f.Now())
			return err
		})
		switch spent := time.Since(began); {
		case err != nil || len(p.Changes) > 0:
			return p, err
		case p.More && spent < max(q.Wait, scanMax):
		case spent >= q.Wait || q.Stop != nil && q.Stop():
			return p, nil
		default:
			if wait.Pause(ctx, min(pollEvery, q.Wait-spent)); ctx.Err() != nil {
				return p, nil
			}
		}
	}
}

// No index serves coalesce, so that of the numbers is used.
const sqlPage = `
SELECT stamp, number, stored, at, id, segment, what FROM headcount_changes
WHERE number > $1 AND number <= $2 AND coalesce(id, '') <> '' AND starts_with(segment, $3)
  AND (coalesce(cardinality($4::text[]), 0) = 0 OR segment = ANY ($4))
ORDER BY number LIMIT $5`

func (s state) page(ctx context.Context, tx pgx.Tx, q Query, now int64) (Page, error) {
	p := Page{Changes: []Change{}}
	at, err := s.resume(ctx, tx, q.After)
	p.From = cursor{at, s.purged}.String()
	if end := min(at.number+scanRows, s.head.number); err == nil && at.number < end {
		var c Change
		var what Op
		var stored int64
		rows, _ := tx.Query(ctx, sqlPage, at.number, end, q.Prefix, q.Segments, q.Limit)
		_, err = pgx.ForEachRow(rows, []any{&at.stamp, &at.number, &stored, &c.Time, &c.User, &c.Segment, &what}, func() error {
			c.Event, c.Change, c.Reason = at.String(), string(what), ""
			if what != Put && what != Erase {
				c.Change, c.Reason = "left", string(what)
			}
			if p.Changes = append(p.Changes, c); len(p.Changes) == 1 {
				p.Age = time.Duration(now-stored) * time.Second
			}
			return nil
		})
		if err == nil && len(p.Changes) < q.Limit {
			at, err = s.placeOf(ctx, tx, end)
		}
	}
	p.Next, p.More = cursor{at, s.purged}.String(), at.number < s.head.number
	return p, err
}

// resume returns the place of a cursor, if its reader misses nothing by going on from there.
func (s state) resume(ctx context.Context, tx pgx.Tx, after string) (place, error) {
	switch after {
	case "":
		return s.tail, nil
	case Now:
		return s.head, nil
	}
	c, err := parseCursor(after)
	if err != nil {
		return place{}, err
	}
	found, err := s.placeOf(ctx, tx, min(max(c.number, s.tail.number), s.head.number))
	var cause string
	switch {
	case err != nil:
		return place{}, err
	case c.number < s.tail.number && !s.tailIsGap:
		cause = "the events after it are older than changes.keep"
	case c.place != found:
		cause = "events were lost when PostgreSQL or the cluster was restored"
	case s.purged > max(c.number, c.purged):
		cause = "an erasure after it has left the feed, as cluster.purge_within demands"
	default:
		return found, nil
	}
	return place{}, fmt.Errorf("%w, because %s: take a new cursor with after=now, list the members again, "+
		"and forget every user who is not among them; see docs/CHANGES.md", ErrGone, cause)
}

func (s state) placeOf(ctx context.Context, tx pgx.Tx, number int64) (place, error) {
	switch number {
	case s.head.number:
		return s.head, nil
	case s.tail.number:
		return s.tail, nil
	}
	p := place{number: number}
	err := tx.QueryRow(ctx, `SELECT stamp FROM headcount_changes WHERE number = $1`, number).Scan(&p.stamp)
	return p, err
}

// Days returns the days on which a segment had events, the oldest first.
func (f *Feed) Days(ctx context.Context, title string) ([]Day, error) {
	days := []Day{}
	err := f.view(ctx, func(ctx context.Context, tx pgx.Tx, s state) (err error) {
		if s.revision != 0 {
			rows, _ := tx.Query(ctx, `SELECT at, entries, exits FROM headcount_change_days WHERE segment = $1 ORDER BY at`, title)
			days, err = pgx.CollectRows(rows, pgx.RowToStructByPos[Day])
		}
		return err
	})
	return days, err
}

// Position returns the cursor that is stored for a webhook, or "". A gap may have taken it, so after one, a webhook that
// has none gets a cursor that is gone.
func (f *Feed) Position(ctx context.Context, name string) (after string, err error) {
	err = f.view(ctx, func(ctx context.Context, tx pgx.Tx, s state) error {
		if s.revision == 0 {
			return nil
		}
		if s.tailIsGap {
			after = cursor{}.String()
		}
		return tx.QueryRow(ctx, `SELECT coalesce(max(after), $2) FROM headcount_webhooks WHERE name = $1`, name, after).Scan(&after)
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
	return f.do(ctx, sqlMove, name, from, to, from == "" || from == cursor{}.String())
}
