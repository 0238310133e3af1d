package verify

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/internal/schema"
	"headcount/internal/wait"
	"headcount/tools/internal/display"
	"headcount/tools/internal/pgread"
)

// verifyPageRows is how many rows are read at once, and how many that seem to differ are looked at again together.
const verifyPageRows = 10_000

// The queries leave out rows that may expire before the cluster is asked.
const (
	rowsSelect = `SELECT id, segment, ceil(date_part('epoch', least(expired_segment, '294276-01-01 UTC')))::bigint
FROM users WHERE expired_segment > to_timestamp($1::bigint) AND `

	rowsAfter = rowsSelect + `(id, segment) > ($2, $3) ORDER BY id, segment LIMIT $4`
	rowsAgain = rowsSelect + `(id, segment) IN (SELECT * FROM unnest($2::text[], $3::text[])) ORDER BY id, segment`
)

// comparedRow is a row of the table users.
type comparedRow struct {
	id, segment    string
	table, cluster int64 // the expiry; 0: the cluster has no such membership
}

// compareRows looks each unexpired row up in the cluster. If all are there, and the counts are equal, the cluster has no
// other memberships. It stops at the first rows that differ, and shows them.
func (v *verifier) compareRows(ctx context.Context) error {
	status, err := v.headcount.Cluster(ctx)
	if err != nil {
		return err
	}
	c := rowComparison{v, max(status.Cluster.BucketWidthSeconds, 1)}
	var suspects []comparedRow
	for last, more := (comparedRow{}), true; more; {
		page, err := c.read(ctx, rowsAfter, last.id, last.segment, verifyPageRows)
		if err != nil {
			return err
		}
		if more = len(page) == verifyPageRows; more {
			last = page[len(page)-1]
		}
		if page, err = c.differing(ctx, page); err != nil {
			return err
		}
		if suspects = append(suspects, page...); len(suspects) >= verifyPageRows || !more {
			if err := c.settle(ctx, suspects); err != nil {
				return err
			}
			suspects = nil
		}
	}
	return nil
}

type rowComparison struct {
	*verifier
	bucketSeconds int64
}

// settle fails if rows differ in each of [verifyRounds] rounds, so that writes on their way are not the cause.
func (c rowComparison) settle(ctx context.Context, rows []comparedRow) error {
	for round := 0; round < verifyRounds && len(rows) > 0; round++ {
		wait.Pause(ctx, verifyPause)
		if whole, err := pgread.AwaitCopy(ctx, c.headcount, c.database, time.Now().Add(c.o.Wait)); err != nil {
			return err
		} else if !whole {
			return fmt.Errorf("the rows %w: PostgreSQL does not catch up; give a longer --wait", ErrUndecided)
		}
		var ids, segments []string
		for _, r := range rows {
			ids, segments = append(ids, r.id), append(segments, r.segment)
		}
		again, err := c.read(ctx, rowsAgain, ids, segments)
		if err != nil {
			return err
		}
		if rows, err = c.differing(ctx, again); err != nil {
			return err
		}
	}
	if len(rows) == 0 {
		return nil
	}
	c.show(rows)
	return fmt.Errorf("%w in at least %s: delete these memberships, and write those again that the cluster had",
		ErrDifferent, display.Counted(len(rows), "row"))
}

func (c rowComparison) read(ctx context.Context, sql string, args ...any) (page []comparedRow, err error) {
	args = append([]any{pgx.QueryExecModeExec, time.Now().Add(c.ahead).Unix()}, args...)
	err = pgread.Snapshot(ctx, c.database, time.UTC, func(tx pgx.Tx) error {
		rows, _ := tx.Query(ctx, sql, args...) // an error is in the rows too
		var r comparedRow
		_, err := pgx.ForEachRow(rows, []any{&r.id, &r.segment, &r.table}, func() error {
			r.table = min(r.table, schema.Never)
			page = append(page, r)
			return nil
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the table: %w", err)
	}
	return page, nil
}

// differing returns those of the rows, which are in the order of their IDs, that do not end in the cluster's bucket.
func (c rowComparison) differing(ctx context.Context, rows []comparedRow) (differ []comparedRow, err error) {
	var ids []string
	for _, r := range rows {
		ids = append(ids, r.id)
	}
	users, err := c.headcount.Users(ctx, slices.Compact(ids), client.Linearizable())
	if err != nil {
		return nil, err
	}
	expiries := make(map[[2]string]int64, len(rows))
	for _, user := range users {
		for _, segment := range user.Segments {
			expiries[[2]string{user.ID, segment.Title}] = int64(segment.Expiry)
		}
	}
	bucket := func(expiry int64) int64 { return (expiry + c.bucketSeconds - 1) / c.bucketSeconds }
	for _, r := range rows {
		if r.cluster = expiries[[2]string{r.id, r.segment}]; bucket(r.cluster) != bucket(r.table) {
			differ = append(differ, r)
		}
	}
	return differ, nil
}

func (c rowComparison) show(rows []comparedRow) {
	until := func(expiry int64) string {
		switch expiry {
		case 0:
			return "none"
		case schema.Never:
			return schema.NeverText
		}
		return time.Unix(expiry, 0).UTC().Format(time.RFC3339)
	}
	display.Table(c.o.Out, "ID\tSEGMENT\tCLUSTER\tPOSTGRESQL", func(row func(...any)) {
		for _, r := range rows[:min(len(rows), verifyShown)] {
			row(r.id, r.segment, until(r.cluster), until(r.table))
		}
	})
	if len(rows) > verifyShown {
		fmt.Fprintf(c.o.Out, "and %d more\n", len(rows)-verifyShown)
	}
}
