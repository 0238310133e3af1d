package memberlists

import (
	"context"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pgurl"
)

// Remains says which of some erased users still have rows in the database.
type Remains struct {
	Stage    Stage    `json:"stage"`
	IDs      []string `json:"remaining,omitempty"` // of the users with rows in users or quarantine; only with Copied
	Rows     *int64   `json:"rows,omitempty"`      // how many of those rows there are; only with Copied
	PurgedBy int64    `json:"purgedBy,omitempty"`  // when their IDs will have left all files, in Unix seconds; 0: not known yet
}

const (
	sqlRemaining = `
SELECT id, count(*) FROM (
    SELECT convert_to(id, 'UTF8') AS id FROM users WHERE id = ANY ($1::text[])
    UNION ALL SELECT id FROM quarantine WHERE id = ANY ($2::bytea[])
) AS found GROUP BY id`

	// A user who has left a draft is noted there until the scrub has removed both the member and the note.
	sqlAwaitsScrub = `
SELECT EXISTS (SELECT FROM (SELECT unnest(ids) AS id FROM headcount_drafts WHERE expiries IS NULL) AS departed WHERE id = ANY ($1::text[]))`

	sqlHasDrafts = `SELECT has_table_privilege(to_regclass('headcount_drafts'), 'SELECT') IS TRUE`
)

// Remains looks for rows of erased users. Their erasures must have been copied to the database already. The stage is [Changing]
// while a draft may still hold one of them, and else [Copied].
func (db *Database) Remains(ctx context.Context, ids [][]byte) (Remains, error) {
	ctx, cancel := context.WithTimeout(ctx, pageMax)
	defer cancel()
	tx, err := db.Start(ctx)
	if err != nil {
		return Remains{}, err
	}
	defer pgurl.End(tx.Rollback)
	names, err := storable(ctx, tx, ids)
	if err != nil {
		return Remains{}, err
	}
	if waits, err := awaitsScrub(ctx, tx, names); waits || err != nil {
		return Remains{Stage: Changing}, err
	}
	rows, _ := tx.Query(ctx, sqlRemaining, pgx.QueryExecModeExec, names, ids) // the rows have the error too
	found := Remains{Stage: Copied, Rows: new(int64)}
	var id []byte
	var count int64
	_, err = pgx.ForEachRow(rows, []any{&id, &count}, func() error {
		found.IDs = append(found.IDs, string(id))
		*found.Rows += count
		return nil
	})
	return found, err
}

// storable returns the IDs that the database's encoding has. The others have no rows, and would fail a statement.
func storable(ctx context.Context, tx pgx.Tx, ids [][]byte) (names []string, _ error) {
	isUTF8 := tx.Conn().PgConn().ParameterStatus("server_encoding") == "UTF8"
	for _, id := range ids {
		var err error
		if !isUTF8 && utf8.RuneCount(id) < len(id) {
			err = pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, `SELECT $1::text`, pgx.QueryExecModeExec, string(id))
				return err
			})
		}
		if err == nil {
			names = append(names, string(id))
		} else if !hasState(err, untranslatable) {
			return nil, err
		}
	}
	return names, nil
}

const untranslatable = "22P05"

func awaitsScrub(ctx context.Context, tx pgx.Tx, ids []string) (waits bool, _ error) {
	var hasDrafts bool
	if err := tx.QueryRow(ctx, sqlHasDrafts).Scan(&hasDrafts); !hasDrafts {
		return false, err
	}
	err := tx.QueryRow(ctx, sqlAwaitsScrub, pgx.QueryExecModeExec, ids).Scan(&waits)
	return waits, err
}
