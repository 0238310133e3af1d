package feed

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pglayout"
	"headcount/internal/pgurl"
)

// listMax ends the listing of a segment on a network that has died.
const listMax = 2 * time.Hour

// seeding is a watch whose members after an ID may lack their timers.
type seeding struct {
	Number, Since int64
	Title, After  string
}

// seed gives new watches their timers.
func (k *keeper) seed(ctx context.Context) error {
	var all []seeding
	err := k.transact(ctx, snapshot, func(ctx context.Context, tx pgx.Tx) (err error) {
		rows, _ := tx.Query(ctx, `SELECT number, since, segment, seeding FROM headcount_watches WHERE seeding IS NOT NULL`)
		all, err = pgx.CollectRows(rows, pgx.RowToStructByPos[seeding])
		return err
	})
	for _, s := range all {
		if err := k.seedOne(ctx, s); err != nil {
			return err
		}
	}
	return err
}

// sqlSeed does nothing if the number has gone to another watch.
const sqlSeed = `SELECT coalesce((SELECT headcount_seed(number, $2, $3) FROM headcount_watches WHERE number = $1 AND segment = $4 AND since = $5), false)`

// seedOne goes by way of a file, because a snapshot that stayed open would keep PostgreSQL from renewing rows in place.
func (k *keeper) seedOne(ctx context.Context, s seeding) (err error) {
	file, err := os.CreateTemp(k.o.Dir, "members-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if err := os.Remove(file.Name()); err != nil {
		return err
	}
	if err := k.list(ctx, s, gob.NewEncoder(file)); err != nil {
		return err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	for pieces := gob.NewDecoder(file); ; {
		var ids []string
		if err := pieces.Decode(&ids); err != nil {
			return err
		}
		if moved, err := k.do(ctx, sqlSeed, s.Number, s.After, ids, s.Title, s.Since); err != nil || !moved || len(ids) == 0 {
			return err
		}
		s.After = ids[len(ids)-1]
	}
}

// list writes the IDs that are left, sorted and in pieces, of which the last is empty.
func (k *keeper) list(ctx context.Context, s seeding, to *gob.Encoder) error {
	ctx, cancel := context.WithTimeout(ctx, listMax)
	defer cancel()
	whole := pgurl.Tx{Snapshot: true, Settings: map[string]string{"statement_timeout": "0", "cursor_tuple_fraction": "1"}}
	return k.pool.Transact(ctx, whole, func(tx pgx.Tx) error {
		table, err := pglayout.Read(ctx, tx)
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, `DECLARE members NO SCROLL CURSOR FOR SELECT id FROM users WHERE segment = $1 AND id > $2 AND `+
			table.Unexpired(`to_timestamp($3::bigint)`)+` ORDER BY id`, pgx.QueryExecModeExec, s.Title, s.After, s.Since)
		for more := true; more && err == nil; {
			var ids []string
			rows, _ := tx.Query(ctx, fmt.Sprintf(`FETCH %d FROM members`, pieceRows), pgx.QueryExecModeExec)
			if ids, err = pgx.CollectRows(rows, pgx.RowTo[string]); err == nil {
				more, err = len(ids) > 0, to.Encode(ids)
			}
		}
		return err
	})
}
