// Package pglayout describes how the table users is indexed, and how much of the cluster's logs it has. Both the readers and the
// writers of the table use it.
//
// The progress is in the table headcount_cursor: a [Cursor] for each shard, and a row for each gap. Package pgsink moves the
// cursors. Everybody else learns from [ReadCopy] whether a snapshot is whole, and as of when. [Guard] keeps all of them away from
// a database that is being restored, or is not the cluster's.
//
// PostgreSQL updates a row without touching any index only if no indexed column changes. So the table is not indexed by
// the expiry, but by the column expires_by, which is up to four weeks later. It changes only when a renewal passes it,
// and still lets a query pass over what expired long ago. In a permanent row it is the expiry itself, because many
// drivers cannot read the year 10000.
//
// Earlier releases indexed the day of the expiry. Package pgsink converts such a table while it is in use. A trigger
// sets the column for every statement that does not, so those releases and a user's own SQL keep working, and the
// layout needs no version of the schema.
package pglayout

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"headcount/internal/record"
)

// The names of the indexes by segment.
const (
	Index    = "users_segment_expires_by"
	OldIndex = "users_segment_day"
)

// First returns the SQL that computes expires_by for a new row, from the SQL of its expiry in Unix seconds. It is a midnight two
// weeks later, so the new rows of a segment go to one place in the index.
func First(seconds string) string {
	return fmt.Sprintf(`to_timestamp(least(%[1]s - %[1]s %% 86400 + 15 * 86400, %[2]d))`, seconds, int64(record.Never))
}

// Next returns the SQL that computes expires_by for a row whose expiry has passed it: the end of a period of four weeks. Each
// user's periods begin on one of 28 days, so the same fraction of the rows moves in the index every day. Readers rely on [Close]
// only, so it does not matter that another server may hash differently.
func Next(row string) string {
	seconds := `ceil(date_part('epoch', ` + row + `.expired_segment))::bigint`
	return fmt.Sprintf(`to_timestamp(least(%[2]s + 2419200 - (%[2]s + (hashtext(%[1]s.id) & 1048575)::bigint * 86400) %% 2419200, %[3]d))`, row, seconds, int64(record.Never))
}

// slack is a period and a day to spare, in hours because days depend on the time zone.
const slack = `interval '696 hours'`

// Close returns the condition that a row's expires_by is neither before its expiry nor long after it.
func Close(row string) string {
	return fmt.Sprintf(`(%[1]s.expires_by >= %[1]s.expired_segment AND %[1]s.expires_by - %[2]s <= %[1]s.expired_segment)`, row, slack)
}

// Right returns the condition that every row meets once the table is converted. Rows that had expired by then need not
// be touched: they may keep -infinity. The day allows for the cluster's clock and the width of its buckets.
func Right(row string) string {
	return fmt.Sprintf(`(%[2]s OR %[1]s.expires_by = '-infinity' AND %[1]s.expired_segment < now() - interval '24 hours')`, row, Close(row))
}

// State is how far the conversion of a table has come.
type State struct {
	Column  bool // the column expires_by may be written
	Trigger bool // rows that are written are right
	Checked bool // all rows are right
	Indexed bool // the index is whole
	Old     bool // the old index is still there
}

func (s State) isUsable() bool { return s.Checked && s.Indexed }

// Done reports whether nothing is left to convert.
func (s State) Done() bool { return s.isUsable() && !s.Old }

// The column is known by its default, so that a user's own of that name is never overwritten. The trigger is enabled
// ALWAYS once all rows are right. Whoever drops or disables it takes that mark away, and enabling it does not restore it.
const sqlState = `
SELECT EXISTS (SELECT FROM pg_attribute AS a JOIN pg_attrdef AS d ON (d.adrelid, d.adnum) = (a.attrelid, a.attnum)
               WHERE a.attrelid = users AND a.attname = 'expires_by' AND pg_get_expr(d.adbin, 0) LIKE '''infinity''%'),
       EXISTS (SELECT FROM pg_trigger WHERE tgrelid = users AND tgfoid = to_regproc('headcount_expires_by') AND tgenabled IN ('O', 'A')),
       EXISTS (SELECT FROM pg_trigger WHERE tgrelid = users AND tgfoid = to_regproc('headcount_expires_by') AND tgenabled = 'A'),
       EXISTS (SELECT FROM pg_index WHERE indrelid = users AND indexrelid = to_regclass('` + Index + `') AND indisvalid),
       EXISTS (SELECT FROM pg_index WHERE indrelid = users AND indexrelid = to_regclass('` + OldIndex + `'))
FROM to_regclass('users') AS users`

// Read returns the state as the transaction's snapshot has it. It reads only the catalog, which waits for no lock.
func Read(ctx context.Context, tx pgx.Tx) (s State, err error) {
	if err := tx.QueryRow(ctx, sqlState, pgx.QueryExecModeExec).Scan(&s.Column, &s.Trigger, &s.Checked, &s.Indexed, &s.Old); err != nil {
		return s, fmt.Errorf("looking at the indexes of the table users: %w", err)
	}
	return s, nil
}

// Unexpired returns the condition that a row expires after an instant, which is now or later, in the form that lets the
// index pass over the others.
func (s State) Unexpired(instant string) string {
	if s.isUsable() {
		return fmt.Sprintf(`expired_segment > %[1]s AND expires_by > %[1]s`, instant)
	}
	return fmt.Sprintf(`expired_segment > %[1]s AND (expired_segment AT TIME ZONE 'UTC')::date >= (%[1]s AT TIME ZONE 'UTC')::date`, instant)
}

// SQLTitles steps through the index from one segment to the next.
const SQLTitles = `
WITH RECURSIVE titles (title) AS (
    SELECT min(segment) FROM users
    UNION ALL SELECT (SELECT min(segment) FROM users WHERE segment > title) FROM titles WHERE title IS NOT NULL
) TABLE titles`

// Expired is [State.Unexpired] for the rows of all segments that expired before an instant.
func (s State) Expired(instant string) string {
	if s.isUsable() {
		return fmt.Sprintf(`expired_segment < %[1]s AND expires_by < %[1]s + %[2]s AND segment = ANY (ARRAY(%[3]s))`, instant, slack, SQLTitles)
	}
	return `expired_segment < ` + instant
}
