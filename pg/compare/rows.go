package compare

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"headcount/internal/draft"
	"headcount/internal/wait"
)

const (
	examplesMax = 50

	// writtenRounds is how many more rounds a row gets if it is being written. If that never stops, the copy keeps it right.
	writtenRounds = 2
)

type key struct{ id, segment string }

// suspects are rows that seem to differ, with the rounds in which they have done so beyond doubt.
type suspects map[key]int

func (c *comparison) compareRows(ctx context.Context) error {
	if err := c.look(ctx, nothing, func(Snapshot) error { return nil }); err != nil { // for the time
		return err
	}
	var page []Row
	for found, more := (suspects{}), true; more; {
		page = slices.DeleteFunc(c.dropExpired(page), func(r Row) bool { return c.Segments[r.Segment] != nil })
		held, next, err := c.turn(ctx, page)
		if err != nil {
			return err
		}
		for i, r := range page {
			if c.differs(r, held[i]) && !draft.OfClient(r.Segment) {
				found[key{r.ID, r.Segment}] = 0
			}
		}
		if page, more = next, len(next) > 0; len(found) >= PageRows || !more {
			if err := c.settle(ctx, found); err != nil {
				return err
			}
			clear(found)
		}
	}
	return nil
}

// dropExpired counts the rows of a page, and returns those that have not expired.
func (c *comparison) dropExpired(page []Row) []Row {
	unexpired := slices.DeleteFunc(page, func(r Row) bool { return r.Expiry <= c.census.At })
	c.Read += int64(len(page))
	c.Expired += int64(len(page) - len(unexpired))
	return unexpired
}

// turn looks up the rows of a page, and reads the next one meanwhile.
func (c *comparison) turn(ctx context.Context, page []Row) (held []int64, next []Row, err error) {
	isRead := false
	err = c.step(ctx, func() error {
		var both errgroup.Group
		if !isRead {
			both.Go(func() (err error) { next, err = c.Table.Next(ctx); isRead = err == nil; return err })
		}
		both.Go(func() (err error) { held, err = c.Cluster.Expiries(ctx, page, false); return err })
		return both.Wait()
	})
	return held, next, err
}

// differs reports whether a row that counts ends in another bucket than its membership, which ends at held.
func (c *comparison) differs(r Row, held int64) bool {
	bucket := func(expiry int64) int64 { return (expiry + c.census.BucketSeconds - 1) / c.census.BucketSeconds }
	return r.Expiry > c.census.At && bucket(r.Expiry) != bucket(held)
}

// settle looks at the suspects again and again, so that writes on their way are not the cause. The first look comes at once, and
// counts for nothing: it clears the rows that were written since their page was read.
func (c *comparison) settle(ctx context.Context, left suspects) error {
	for round := 0; round <= c.Rounds+writtenRounds && len(left) > 0; round++ {
		if round > 0 {
			wait.Pause(ctx, roundPause)
		}
		differences, err := c.lookAgain(ctx, left)
		if err != nil {
			return err
		}
		next := suspects{}
		for _, d := range differences {
			k := key{d.ID, d.Segment}
			if next[k] = left[k]; round == 0 || c.census.hasWritten(d.Row) || slices.Contains(c.census.Changed, d.Segment) {
				continue
			}
			if next[k]++; next[k] == c.Rounds {
				delete(next, k)
				c.Segments[d.Segment] = &Segment{Verdict: Different}
				if c.Rows++; c.Rows <= examplesMax {
					c.Examples = append(c.Examples, d)
				}
			}
		}
		left = next
	}
	return nil
}

// lookAgain returns the suspects that still differ.
func (c *comparison) lookAgain(ctx context.Context, these suspects) (differences []Difference, _ error) {
	var ids []string
	var asked, rows []Row
	for k := range these {
		ids, asked = append(ids, k.id), append(asked, Row{ID: k.id, Segment: k.segment})
	}
	slices.Sort(ids)
	held := make(map[key]int64, len(asked))
	lookUp := func() error {
		expiries, err := c.Cluster.Expiries(ctx, asked, true)
		for i, expiry := range expiries {
			held[key{asked[i].ID, asked[i].Segment}] = expiry
		}
		return err
	}
	err := c.look(ctx, lookUp, func(s Snapshot) (err error) {
		if c.census.Behind {
			return ErrBehind
		}
		rows, err = s.Rows(ctx, ids)
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		k := key{r.ID, r.Segment}
		if _, suspect := these[k]; suspect && c.differs(r, held[k]) {
			differences = append(differences, Difference{r, held[k]})
		}
	}
	return differences, nil
}
