package source

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"headcount/client"
	"headcount/internal/draft"
	"headcount/internal/record"
	"headcount/internal/timeparse"
	"headcount/pg/pgurl"
	"headcount/tools/pgread"
)

// postgresQuery reads the usual table in the order of its IDs, which may be of any type: the order
// is the column's own, not that of its text.
const postgresQuery = `SELECT id::text, segment::text, expired_segment FROM users %s ORDER BY users.id`

// Table is a [Source] of the memberships in a PostgreSQL table. Reading it fails if row-level security may hide rows.
type Table struct {
	DSN   string
	Query string         // three columns: ID, segment, expiry; "": of the table users
	Zone  *time.Location // of expiries of type timestamp without time zone

	Segment string // of rows whose segment is NULL; "": they are refused
}

// Name implements [Source]. It has no password.
func (t *Table) Name() string {
	name := "postgres"
	if config, err := pgurl.Parse(t.DSN); err == nil {
		c := config.ConnConfig
		name = fmt.Sprintf("postgres %s@%s:%d/%s", c.User, c.Host, c.Port, c.Database)
		if len(c.RuntimeParams) > 0 { // such as the search path
			name += fmt.Sprint(" ", c.RuntimeParams)
		}
	}
	if t.Segment != "" {
		name += fmt.Sprintf(" for %q", t.Segment)
	}
	return strings.TrimSpace(fmt.Sprintf("%s in %s %s", name, t.Zone, t.Query))
}

// Estimate implements [Source] with the estimate of PostgreSQL's planner.
func (t *Table) Estimate(ctx context.Context) int64 {
	c, err := pgurl.Connect(ctx, t.DSN)
	if err != nil {
		return -1 // Read will say why
	}
	defer func() { _ = c.Close(ctx) }()
	var plan []byte
	explain := func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, "EXPLAIN (FORMAT JSON) "+t.query(false), pgx.QueryExecModeExec).Scan(&plan)
	}
	if pgread.Snapshot(ctx, c, t.Zone, explain) != nil {
		return -1
	}
	var parsed []struct {
		Plan struct {
			PlanRows float64 `json:"Plan Rows"`
		}
	}
	if json.Unmarshal(plan, &parsed) != nil || len(parsed) == 0 {
		return -1
	}
	return int64(parsed[0].Plan.PlanRows)
}

func (t *Table) query(after bool) string {
	switch {
	case t.Query != "":
		return t.Query
	case after:
		return fmt.Sprintf(postgresQuery, "WHERE id >= $1")
	default:
		return fmt.Sprintf(postgresQuery, "")
	}
}

// Read implements [Source]. It streams the rows of one query. A mark is an ID of the table users.
// The order of a query that the user gives is unknown, so it is always read from the beginning.
func (t *Table) Read(ctx context.Context, mark string, take func(Found) error) error {
	c, err := pgurl.Connect(ctx, t.DSN)
	if err != nil {
		return err
	}
	defer pgurl.End(c.Close) // a row may be half read, so the connection cannot be used again
	var args []any           // the mark is sent as text, and PostgreSQL converts it to an ID
	if mark = t.markIn(mark); mark != "" {
		args = append(args, mark)
	}
	return pgread.Snapshot(ctx, c, t.Zone, func(tx pgx.Tx) error { return t.read(ctx, tx, t.query(mark != ""), args, mark, take) })
}

// Sorted streams the rows by ID and segment: the rows of some users, or all rows if ids is nil.
func (t *Table) Sorted(ctx context.Context, tx pgx.Tx, ids []string, take func(Found) error) error {
	query := strings.TrimRight(cmp.Or(t.Query, `SELECT id, segment, expired_segment FROM users`), "; \t\r\n")
	sql := `SELECT id::text COLLATE "C", segment::text COLLATE "C", expiry FROM (` + query + "\n) AS q (id, segment, expiry) "
	if ids == nil {
		return t.read(ctx, tx, sql+`ORDER BY 1, 2`, nil, "", take)
	}
	return t.read(ctx, tx, sql+`WHERE id::text = ANY ($1::text[]) ORDER BY 1, 2`, []any{ids}, "", take)
}

// unreadable completes the error of a query.
func (t *Table) unreadable(err error) error {
	const undefinedTable, undefinedColumn = "42P01", "42703"
	if said, ok := errors.AsType[*pgconn.PgError](err); ok && t.Query == "" && (said.Code == undefinedTable || said.Code == undefinedColumn) {
		return fmt.Errorf("reading the table: %w: unless it is users (id, segment, expired_segment), select its ID, segment and expiry with --query", err)
	}
	return pgread.Unreadable(err)
}

func (t *Table) read(ctx context.Context, tx pgx.Tx, sql string, args []any, mark string, take func(Found) error) error {
	ctx, stop := context.WithCancel(ctx)
	rows, _ := tx.Query(ctx, sql, append([]any{pgx.QueryExecModeExec}, args...)...) // the rows have the error too
	defer rows.Close()
	defer stop() // first: Close would read the rest
	for number := 1; rows.Next(); number++ {
		if n := len(rows.FieldDescriptions()); n != 3 {
			return fmt.Errorf("the query gives %d columns: select the ID, the segment and the expiry, in this order", n)
		}
		found, err := t.membership(rows)
		if err != nil {
			return fmt.Errorf("row %d: %w", number, err)
		}
		if found.Place = fmt.Sprintf("row %d", number); mark != "" {
			found.Place += " after ID " + strconv.Quote(mark)
		}
		if t.Query == "" {
			found.Mark = found.ID
		}
		if draft.OfClient(found.Segment) { // its rows are no memberships yet
			continue
		}
		if err := take(found); err != nil {
			return err
		}
	}
	if err := rows.Err(); err != nil {
		return t.unreadable(err)
	}
	return nil
}

func (t *Table) markIn(mark string) string {
	if t.Query != "" {
		return ""
	}
	return mark
}

// membership reads one row.
func (t *Table) membership(rows pgx.Rows) (found Found, err error) {
	var id, segment pgtype.Text
	var expiry any
	if err := rows.Scan(&id, &segment, &expiry); err != nil {
		return found, fmt.Errorf("%w (cast the ID and the segment to text)", err)
	}
	if !segment.Valid && t.Segment != "" {
		segment = pgtype.Text{String: t.Segment, Valid: true}
	}
	found.ID, found.Segment = id.String, segment.String
	seconds, problem := int64(0), ""
	switch {
	case !id.Valid:
		problem = "its ID is NULL"
	case !segment.Valid:
		problem = "its segment is NULL"
	default:
		seconds, problem, err = t.expiry(expiry, rows.FieldDescriptions()[2].DataTypeOID)
	}
	found.Expiry, found.Problem = client.UnixSeconds(seconds), problem
	return found, err
}

// expiry converts a column's value to Unix seconds.
func (t *Table) expiry(value any, oid uint32) (seconds int64, problem string, err error) {
	var refused error
	switch v := value.(type) {
	case nil:
		return 0, problemNoExpiry, nil
	case time.Time:
		if oid != pgtype.TimestamptzOID { // pgx takes it for UTC
			v = timeparse.In(v, t.Zone)
		}
		if seconds = timeparse.RoundUp(v); seconds < timeparse.Earliest {
			problem = "its expiry is before the year 2000: have the query return the time at which the membership ends"
		}
	case pgtype.InfinityModifier:
		if v == pgtype.Infinity {
			return record.Never, "", nil
		}
		problem = "its expiry is -infinity: have the query return the time at which the membership ends"
	case int64:
		if v == math.MaxInt64 {
			return record.Never, "", nil
		}
		seconds, refused = v, timeparse.CheckExpiry(v)
	case int32:
		seconds, refused = int64(v), timeparse.CheckExpiry(int64(v))
	case string:
		if strings.TrimSpace(v) == "" {
			return 0, problemNoExpiry, nil
		}
		seconds, refused = timeparse.Parser{Zone: t.Zone}.Expiry(v)
		if refused != nil && meansNever(strings.TrimSpace(v), refused) {
			return record.Never, "", nil
		}
	default:
		err = errors.New("the expiry has a type that is not a time: make it a timestamp, a date, Unix seconds as bigint, or text")
	}
	if refused != nil {
		problem = "its expiry " + refused.Error()
	}
	return orNever(seconds), problem, err
}
