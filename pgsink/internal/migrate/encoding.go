package migrate

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/database"
)

// ErrWrongEncoding stops the copy, which would give a renewed membership a second row and leave the row of an erased user. It
// also stops a resync, which would load the wrong names.
var ErrWrongEncoding = errors.New("the table users has names that an earlier release stored in the wrong encoding: repair them as docs/UPGRADING.md#names-in-the-wrong-encoding says")

// sqlFindMisread fails with [stateMisread] at a name that is not ASCII, and whose bytes in the encoding headcount.encoding are
// valid UTF-8. The bytes of a name that was stored right hardly ever are.
const (
	sqlFindMisread = `
DO $$
DECLARE name text;
BEGIN
    FOR name IN SELECT DISTINCT segment FROM users WHERE segment ~ '[^[:ascii:]]'
        UNION ALL SELECT id FROM users WHERE id ~ '[^[:ascii:]]'
    LOOP
        BEGIN
            PERFORM length(convert_to(name, current_setting('headcount.encoding')), 'UTF8');
            RAISE SQLSTATE '` + stateMisread + `';
        EXCEPTION WHEN data_exception THEN
        END;
    END LOOP;
END $$`

	stateMisread = "ZHC02"
)

// checkEncoding returns [ErrWrongEncoding] if the table needs a repair. Earlier releases left client_encoding as a new
// connection has it, so PostgreSQL took their UTF-8 for text in that encoding. Only then is the table read.
func (s *Schema) checkEncoding(ctx context.Context) error {
	var pooled *pgxpool.Conn
	err := s.db.RoundTrip(ctx, func(ctx context.Context) (err error) {
		pooled, err = s.db.Acquire(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("read PostgreSQL's encoding: %w", err)
	}
	defer pooled.Release()
	conn := pooled.Conn()
	client, server := conn.PgConn().ParameterStatus("client_encoding"), conn.PgConn().ParameterStatus("server_encoding")
	if server == "SQL_ASCII" { // it keeps the bytes that it gets
		return nil
	}
	if server != "UTF8" {
		s.logger.Warn("the database's encoding is not UTF8: writes with names that the encoding cannot store will go to the table quarantine", "server_encoding", server)
	}
	if client == "SQL_ASCII" { // it converts nothing
		client = server
	}
	if client == "UTF8" {
		return nil
	}
	err = pgurl.Transact(ctx, conn, pgurl.Tx{Snapshot: true, Settings: map[string]string{"statement_timeout": "0"}}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SELECT set_config('headcount.encoding', $1, true)`, client); err != nil { // DO takes no arguments
			return err
		}
		_, err := tx.Exec(ctx, pglayout.SQLAllowPolicies+";"+sqlFindMisread)
		return err
	})
	if database.HasState(err, stateMisread) {
		return fmt.Errorf("%w; that encoding is %s", ErrWrongEncoding, client)
	} else if err != nil {
		return fmt.Errorf("look for names in the wrong encoding: %w", err)
	}
	return nil
}
