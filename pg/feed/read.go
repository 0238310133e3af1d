package feed

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/wait"
	"headcount/pg/pglayout"
)

const (
	scanRows  = 200_000 // are searched at once for the events of some segments
	scanMax   = 2 * time.Second
	pollEvery = 250 * time.Millisecond
)

var errReadersBusy = errors.New("PostgreSQL has not answered earlier requests")

// view reads a snapshot on one of the readers' connections.
func (f *Feed) view(ctx context.Context, do func(context.Context, pgx.Tx, state) error) error {
	waiting, endWait := context.WithTimeout(ctx, 2*waitMax)
	defer endWait()
	if f.reading.Acquire(waiting, 1) != nil {
		return cmp.Or(ctx.Err(), errReadersBusy)
	}
	defer f.reading.Release(1)
	ctx, cancel := context.WithTimeout(ctx, 2*statementMax)
	defer cancel()
	return f.readers.Transact(ctx, snapshot, func(tx pgx.Tx) error {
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
			if err = f.require(ctx, tx, q.Least); err == nil {
				p, err = s.page(ctx, tx, q, f.Facts().Now)
			}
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

// require checks [Query.Least].
func (f *Feed) require(ctx context.Context, tx pgx.Tx, least pglayout.Progress) error {
	if least == nil {
		return nil
	}
	has, err := pglayout.ReadCopy(ctx, tx, f.Facts().Incarnation)
	setBack := len(has.Gaps) > 0
	for shard, at := range least {
		setBack = setBack || has.Progress[shard].Done < at.Done || has.Progress[shard].Reached() < at.Reached()
	}
	if err == nil && setBack {
		return errors.New("PostgreSQL has just gone back to an earlier state and may lack an erasure, so no events were returned: ask again")
	}
	return err
}

const (
	// No index serves coalesce, so the planner uses the index of the event numbers.
	sqlPage = `
SELECT stamp, number, stored, at, id, segment, what FROM headcount_changes AS c
WHERE number > $3 AND number <= $4 AND coalesce(id, '') <> '' AND ` + sqlChosen + ` AND at >= $6
  AND $7 IN ('', CASE WHEN what IN ('entered', 'erased') THEN what ELSE 'left' END)`
	sqlDiscreet = ` AND NOT EXISTS (SELECT FROM headcount_changes WHERE id = c.id AND what = 'erased' AND number >= c.number OFFSET 0)
  AND NOT EXISTS (SELECT FROM quarantine WHERE id = convert_to(c.id, 'UTF8') AND op = 'erase' OFFSET 0)`
)

func (s state) page(ctx context.Context, tx pgx.Tx, q Query, now int64) (p Page, err error) {
	var resumed map[string]int64
	var latest int64
	if s.head > 0 { // else the table may be missing
		if resumed, latest, err = readResumed(ctx, tx, q); err != nil {
			return p, err
		}
	}
	if q.Newest {
		return s.pageBack(ctx, tx, q, resumed, now)
	}
	at, err := s.resume(ctx, tx, q, latest)
	p.Changes, p.From = []Change{}, at.String()
	if end := min(at.number+scanRows, s.head); err == nil && at.number < end {
		var full bool
		if at.place, full, err = p.fill(ctx, tx, q, at.number, end, resumed, now); err == nil && !full {
			at.place, err = s.placeOf(ctx, tx, end)
		}
	}
	p.Next, p.More = at.String(), at.number < s.head
	return p, err
}

// pageBack reads the events before a cursor.
func (s state) pageBack(ctx context.Context, tx pgx.Tx, q Query, resumed map[string]int64, now int64) (Page, error) {
	p, end := Page{Changes: []Change{}}, s.head
	if q.After != "" && q.After != Now {
		c, err := parseCursor(q.After)
		if err != nil {
			return p, err
		}
		end = min(end, c.number-1)
	}
	begin := max(end-scanRows, s.tail.number)
	oldest := place{number: begin + 1}
	if begin < end {
		if last, full, err := p.fill(ctx, tx, q, begin, end, resumed, now); err != nil {
			return p, err
		} else if full {
			oldest = last
		}
	}
	p.Next, p.More = oldest.String(), oldest.number > s.tail.number+1
	return p, nil
}

// fill adds the events after the number begin, up to end. It returns the last that it has read, and whether the limit has stopped it.
func (p *Page) fill(ctx context.Context, tx pgx.Tx, q Query, begin, end int64, resumed map[string]int64, now int64) (at place, full bool, _ error) {
	sql := sqlPage
	if q.Discreet && q.Change != string(Erase) {
		sql += sqlDiscreet
	}
	if sql += " ORDER BY number"; q.Newest {
		sql += " DESC"
	}
	var c Change
	var what Op
	var stored int64
	rows, _ := tx.Query(ctx, sql+" LIMIT $5", q.Prefix, q.Segments, begin, end, q.Limit, q.Since, q.Change)
	read, err := pgx.ForEachRow(rows, []any{&at.stamp, &at.number, &stored, &c.Time, &c.User, &c.Segment, &what}, func() error {
		if at.number < resumed[c.Segment] { // a hole follows it
			return nil
		}
		c.Event, c.Change, c.Reason = at.String(), string(what), ""
		c.EventID, c.UserID = c.Event, c.User
		if what != Put && what != Erase {
			c.Change, c.Reason = "left", string(what)
		}
		if p.Changes = append(p.Changes, c); len(p.Changes) == 1 {
			p.Age = time.Duration(now-stored) * time.Second
		}
		return nil
	})
	return at, read.RowsAffected() == int64(q.Limit), err
}

// Days returns the days on which a segment had events, the oldest first.
func (f *Feed) Days(ctx context.Context, title string) ([]Day, error) {
	days := []Day{}
	err := f.view(ctx, func(ctx context.Context, tx pgx.Tx, s state) (err error) {
		if s.revision != 0 {
			const sql = `SELECT at, entries, exits FROM headcount_change_days WHERE segment = $1 AND at > $2 AND entries + exits > 0 ORDER BY at`
			rows, _ := tx.Query(ctx, sql, title, f.Facts().Now-daysKept*86400)
			days, err = pgx.CollectRows(rows, pgx.RowToStructByPos[Day])
		}
		return err
	})
	return days, err
}
