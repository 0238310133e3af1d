package feed

import (
	"bytes"
	"context"
	"io"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/disksort"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// listMax ends the listing of a segment on a network that has died.
const listMax = 2 * time.Hour

// seeding is a watch whose members after an ID may lack their timers.
type seeding struct {
	Number, Since int64
	Title, After  string
}

// seed gives new watches their timers.
func (mt *maintainer) seed(ctx context.Context) error {
	var all []seeding
	err := mt.transact(ctx, snapshot, func(ctx context.Context, tx pgx.Tx) (err error) {
		rows, _ := tx.Query(ctx, `SELECT number, since, segment, seeding FROM headcount_watches WHERE seeding IS NOT NULL`)
		all, err = pgx.CollectRows(rows, pgx.RowToStructByPos[seeding])
		return err
	})
	for _, s := range all {
		if err := mt.seedOne(ctx, s); err != nil {
			return err
		}
	}
	return err
}

// sqlSeed does nothing if the number has gone to another watch.
const sqlSeed = `SELECT coalesce((SELECT headcount_seed(number, $2, $3) FROM headcount_watches WHERE number = $1 AND segment = $4 AND since = $5), false)`

// seedOne sorts the members on the node's disk. PostgreSQL may have no room for that, and a snapshot that stayed open
// would keep it from renewing rows in place.
func (mt *maintainer) seedOne(ctx context.Context, s seeding) error {
	members := disksort.New(mt.o.Dir)
	defer members.Close()
	if err := mt.list(ctx, s, members); err != nil {
		return err
	}
	for {
		ids, err := nextPiece(members)
		if err != nil {
			return err
		}
		if moved, err := mt.do(ctx, sqlSeed, s.Number, s.After, ids, s.Title, s.Since); err != nil || !moved || len(ids) == 0 {
			return err
		}
		s.After = ids[len(ids)-1]
	}
}

func nextPiece(members *disksort.Sorter) (ids []string, _ error) {
	for len(ids) < pieceRows {
		record, err := members.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		_, id, _ := bytes.Cut(record, []byte{0})
		ids = append(ids, string(id))
	}
	return ids, nil
}

// sqlStoredID gives the bytes by which PostgreSQL orders an ID, in whichever encoding.
const sqlStoredID = `convert_to(id, 'SQL_ASCII')`

// list adds a record for each member that is left: the ID as it is stored, a zero, and the ID.
func (mt *maintainer) list(ctx context.Context, s seeding, to *disksort.Sorter) error {
	ctx, cancel := context.WithTimeout(ctx, listMax)
	defer cancel()
	whole := pgurl.Tx{Snapshot: true, Settings: map[string]string{"statement_timeout": "0", "cursor_tuple_fraction": "1"}}
	return mt.pool.Transact(ctx, whole, func(tx pgx.Tx) error {
		table, err := pglayout.Read(ctx, tx)
		if err != nil {
			return err
		}
		members := pgurl.LargeQuery{
			SQL:       `SELECT ` + sqlStoredID + `, id FROM users WHERE segment = $1 AND id > $2 AND ` + table.Unexpired(`to_timestamp($3::bigint)`),
			Arguments: []any{s.Title, s.After, s.Since},
			FetchRows: pieceRows,
		}
		return members.EachBinaryRow(ctx, tx, func(values [][]byte) error {
			stored, id := values[0], values[1]
			return to.Add(0, slices.Concat(stored, []byte{0}, id))
		})
	})
}
