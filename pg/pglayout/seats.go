package pglayout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"headcount/pg/pgurl"
)

// Seat says that a node uses the database. It is a row in the table of the cursors, for the reason given at [SQLNoteGap],
// and seems older than any cursor. docs/design/OWNERSHIP.md has the rules.
type Seat struct {
	Incarnation   string // hexadecimal
	Cluster, Node string // names without spaces
	Place         int64  // positive; no two running processes have the same place
}

func (s Seat) key() string {
	return strings.Join([]string{"seat", s.Incarnation, s.Cluster, s.Node}, " ")
}

const (
	stateNoSeat = "ZHC05"

	sqlSeatAge = `interval '1000000 hours'`
	sqlIsSeat  = `incarnation LIKE 'seat %'`
	// sqlIsCursor leaves out the notes, receipts and seats.
	sqlIsCursor = `shard >= 0 AND updated_at > 'epoch'`

	// seatsLock is the key of an advisory lock: "hcseats" in ASCII.
	seatsLock = 0x68637365617473
)

var sqlRaiseNoSeat = `SELECT ` + pgurl.Raise(stateNoSeat, `'another cluster may be using this database, so this one leaves it alone for now: see headcount status'`)

// SeatGuard returns a statement to follow a [Guard]. It fails unless a node of the given incarnation has a seat at one of the
// given places.
func SeatGuard(incarnation string, places []int64) string {
	var numbers []string
	for _, place := range slices.Sorted(slices.Values(places)) { // the same text, for the cache of statements
		numbers = append(numbers, strconv.FormatInt(place, 10))
	}
	return sqlRaiseNoSeat + `
WHERE NOT EXISTS (SELECT FROM headcount_cursor WHERE incarnation LIKE 'seat ` + incarnation + ` %' AND index = ANY ('{` + strings.Join(numbers, ",") + `}'))`
}

// LacksSeat reports whether a [SeatGuard] has failed.
func LacksSeat(err error) bool {
	said, ok := errors.AsType[*pgconn.PgError](err)
	return ok && said.Code == stateNoSeat
}

// Renew shows that the seat's node is alive. It reports false if the database lacks the seat.
func (s Seat) Renew(ctx context.Context, tx pgx.Tx) (seated bool, err error) {
	const sql = `UPDATE headcount_cursor SET updated_at = now() - ` + sqlSeatAge + ` WHERE incarnation = $1 AND shard = 0 AND index = $2`
	tag, err := tx.Exec(ctx, sql, pgx.QueryExecModeExec, s.key(), s.Place)
	return tag.RowsAffected() > 0, err
}

// Take adds the seat, in place of an earlier seat of the same node, and drops the seats of nodes that are long gone. The
// transaction must have called [ReadOccupancy].
func (s Seat) Take(ctx context.Context, tx pgx.Tx) error {
	const sql = `
WITH gone AS (
    DELETE FROM headcount_cursor WHERE ` + sqlIsSeat + ` AND incarnation <> $1 AND updated_at < now() - ` + sqlSeatAge + ` - interval '1 day'
)
INSERT INTO headcount_cursor VALUES ($1, 0, $2, now() - ` + sqlSeatAge + `)
ON CONFLICT (incarnation, shard) DO UPDATE SET index = excluded.index, updated_at = excluded.updated_at`
	_, err := tx.Exec(ctx, sql, pgx.QueryExecModeExec, s.key(), s.Place)
	return err
}

// Occupancy describes which clusters and nodes use a database, as one cluster sees it.
type Occupancy struct {
	Seats []Seat // the seat that was renewed last comes first

	// Latest is the incarnation that has the seats. Without seats, it is the one that has last moved a cursor, or "".
	Latest    string
	HasCursor bool // the cluster that looks has a cursor
	HasCopied bool // Latest has copied a write

	Signs    string // change whenever a seat is renewed, or a cursor of another incarnation moves
	OwnSigns string // change whenever a cursor of the cluster's own incarnation moves
}

// ReadOccupancy keeps other nodes from taking a seat until the transaction ends. With forUpdate, it also waits for the renewals
// and flushes that are under way, and holds up all others.
func ReadOccupancy(ctx context.Context, tx pgx.Tx, incarnation string, forUpdate bool) (o Occupancy, err error) {
	if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock($1::bigint)`, pgx.QueryExecModeExec, int64(seatsLock)); err != nil {
		return o, err
	}
	sql := `
SELECT incarnation, index, updated_at FROM headcount_cursor WHERE ` + sqlIsSeat + ` OR ` + sqlIsCursor + `
ORDER BY ` + sqlIsSeat + ` DESC, updated_at DESC, incarnation, shard`
	if forUpdate {
		sql += ` FOR UPDATE`
	}
	var key string
	var index int64
	var at time.Time
	rows, _ := tx.Query(ctx, sql, pgx.QueryExecModeExec) // the rows have the error too
	_, err = pgx.ForEachRow(rows, []any{&key, &index, &at}, func() error {
		owner := key
		if words := strings.Fields(key); len(words) == 4 && words[0] == "seat" {
			owner = words[1]
			o.Seats = append(o.Seats, Seat{Incarnation: owner, Cluster: words[2], Node: words[3], Place: index})
		}
		o.Latest = cmp.Or(o.Latest, owner)
		o.HasCopied = o.HasCopied || key == o.Latest && index != 0
		if sign := fmt.Sprintln(key, index, at.UnixMicro()); key == incarnation {
			o.HasCursor, o.OwnSigns = true, o.OwnSigns+sign
		} else {
			o.Signs += sign
		}
		return nil
	})
	return o, err
}

// Evict deletes all seats. It also fences the flushes that have passed their guard, by changing the times of the cursors. The
// transaction must have called [ReadOccupancy].
func Evict(ctx context.Context, tx pgx.Tx) error {
	const sql = `
WITH fenced AS (UPDATE headcount_cursor SET updated_at = updated_at + interval '1 microsecond' WHERE ` + sqlIsCursor + `)
DELETE FROM headcount_cursor WHERE ` + sqlIsSeat
	_, err := tx.Exec(ctx, sql, pgx.QueryExecModeExec)
	return err
}

// HasOthers reports whether a cluster of another incarnation has copied anything to the database.
func HasOthers(ctx context.Context, tx pgx.Tx, incarnation string) (has bool, err error) {
	const sql = `SELECT EXISTS (SELECT FROM headcount_cursor WHERE incarnation <> $1 AND index <> 0 AND ` + sqlIsCursor + `)`
	err = tx.QueryRow(ctx, sql, pgx.QueryExecModeExec, incarnation).Scan(&has)
	return has, err
}
