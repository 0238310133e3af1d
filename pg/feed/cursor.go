package feed

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
)

// place is the position of an event in the feed.
type place struct{ stamp, number int64 }

func (p place) String() string { return fmt.Sprintf("%014x-%012x", p.stamp, p.number) }

// cursor is a reader's place in the feed. It also has the event numbers up to which purged erasures and resumed watches are no
// loss to the reader, which began later and has seen nothing from before them.
type cursor struct {
	place
	purged, resumed int64
}

func (c cursor) String() string {
	switch {
	case c.resumed > c.number:
		return fmt.Sprintf("%s-%x-%x", c.place, c.purged, c.resumed)
	case c.purged > c.number:
		return fmt.Sprintf("%s-%x", c.place, c.purged)
	}
	return c.place.String()
}

func parseCursor(text string) (cursor, error) {
	var numbers [4]int64
	for i, part := range strings.SplitN(text, "-", len(numbers)) {
		numbers[i], _ = strconv.ParseInt(part, 16, 64) // the comparison finds every error
	}
	c := cursor{place{numbers[0], numbers[1]}, numbers[2], numbers[3]}
	if c.String() != text {
		return c, ErrCursor
	}
	return c, nil
}

const (
	// sqlChosen takes a prefix and some titles as $1 and $2.
	sqlChosen = `starts_with(segment, $1) AND (coalesce(cardinality($2::text[]), 0) = 0 OR segment = ANY ($2))`

	sqlResumed = `SELECT segment, max(number + 0) FROM headcount_changes WHERE id = '' AND ` + sqlChosen + ` GROUP BY segment`
	sqlPurged  = `SELECT count(*) > 0 FROM headcount_changes WHERE number > $3 AND number <= $4 AND coalesce(id, '') = '' AND what = 'erased' AND ` + sqlChosen
)

// readResumed returns, by the titles of a query, where their watches have last begun again, and the latest of these.
func readResumed(ctx context.Context, tx pgx.Tx, q Query) (byTitle map[string]int64, latest int64, err error) {
	var title string
	var number int64
	byTitle = make(map[string]int64)
	rows, _ := tx.Query(ctx, sqlResumed, q.Prefix, q.Segments)
	_, err = pgx.ForEachRow(rows, []any{&title, &number}, func() error {
		byTitle[title], latest = number, max(latest, number)
		return nil
	})
	return byTitle, latest, err
}

// resume returns the cursor of a query, if its reader misses nothing in the next page. resumed is the latest of [readResumed].
func (s state) resume(ctx context.Context, tx pgx.Tx, q Query, resumed int64) (cursor, error) {
	switch q.After {
	case "":
		return cursor{s.tail, s.purged, resumed}, nil
	case Now:
		head, err := s.placeOf(ctx, tx, s.head)
		return cursor{place: head}, err
	}
	c, err := parseCursor(q.After)
	if err != nil {
		return c, err
	}
	found, err := s.placeOf(ctx, tx, min(max(c.number, s.tail.number), s.head))
	var missesErasure bool
	from, to := max(c.number, c.purged), min(s.purged, c.number+scanRows)
	if err == nil && from < to {
		err = tx.QueryRow(ctx, sqlPurged, q.Prefix, q.Segments, from, to).Scan(&missesErasure)
	}
	var cause string
	switch {
	case err != nil:
		return c, err
	case c.number < s.tail.number && !s.tailIsGap:
		cause = "the events after the cursor are older than changes.keep"
	case c.place != found:
		cause = "events were lost when PostgreSQL or the cluster was restored"
	case missesErasure:
		cause = "an erasure event after the cursor has been deleted from the feed, as cluster.purge_within demands"
	case resumed > max(c.number, c.resumed):
		cause = "one of the requested segments was not watched for part of the time since the cursor, so events may be missing"
	default:
		return cursor{found, min(max(from, to), s.purged), resumed}, nil
	}
	return c, fmt.Errorf("%w, because %s: take a new cursor with after=now, list the members again, "+
		"and forget every user who is not among them; see docs/CHANGES.md#when-a-cursor-is-gone", ErrGone, cause)
}

func (s state) placeOf(ctx context.Context, tx pgx.Tx, number int64) (place, error) {
	if number == s.tail.number {
		return s.tail, nil
	}
	p := place{number: number}
	err := tx.QueryRow(ctx, `SELECT stamp FROM headcount_changes WHERE number = $1`, number).Scan(&p.stamp)
	return p, err
}
