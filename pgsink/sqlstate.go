package pgsink

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// errFenced: the cursor is not where this flush expected it, so another leader flushed; or the feed is not as
// it was read. Nothing of the flush took effect.
var errFenced = errors.New("another leader moved the cursor, or the feed of changes has moved on")

// errOutbox: what failed is not PostgreSQL.
var errOutbox = errors.New("read the outbox")

// stateFenced is what headcount_advance raises.
const stateFenced = "ZHC01"

// serverError returns what PostgreSQL said, if the connection survived it.
func serverError(err error) (*pgconn.PgError, bool) {
	var said *pgconn.PgError
	if !errors.As(err, &said) || said.SeverityUnlocalized == "FATAL" || said.SeverityUnlocalized == "PANIC" {
		return nil, false
	}
	return said, true
}

// lost: PostgreSQL was not reached, or the connection did not survive.
func lost(err error) bool {
	_, said := serverError(err)
	return !said && !errors.Is(err, errOutbox) && !errors.Is(err, ErrSchemaNewer) && !errors.Is(err, errWrongEncoding)
}

// refusal returns what PostgreSQL said about the data itself: a smaller statement may
// pass. Everything else would hit any statement, and passes with time.
func refusal(err error) (*pgconn.PgError, bool) {
	said, ok := serverError(err)
	if !ok || len(said.Code) != 5 {
		return nil, false
	}
	switch said.Code[:2] {
	case "21", // cardinality violation, in a trigger
		"22", // data exception: value out of range, NUL, invalid UTF-8
		"23", // integrity constraint violation
		"27", // triggered data change violation
		"44", // WITH CHECK OPTION violation
		"P0": // raised by a trigger
		return said, true
	}
	return said, said.Code == "54000" // an index takes no entry that long
}

// unstorable: names with bytes that the database's encoding does not have.
func unstorable(err error) bool {
	said, ok := serverError(err)
	return ok && (said.Code == "22021" || said.Code == "22P05")
}

// isDuplicate: a unique index has the key already.
func isDuplicate(err error) bool {
	said, ok := serverError(err)
	return ok && said.Code == "23505"
}

func isFenced(err error) bool {
	said, ok := serverError(err)
	return ok && said.Code == stateFenced
}

// schemaMissing: tables or functions are not there (any more).
func schemaMissing(err error) bool {
	said, ok := serverError(err)
	if !ok {
		return false
	}
	switch said.Code {
	case "42P01", "42883", "42703", "3F000": // table, function, column, schema
		return true
	}
	return false
}

// tableThere: a table to be made is there already.
func tableThere(err error) bool {
	said, ok := serverError(err)
	return ok && said.Code == "42P07"
}

// timedOut: PostgreSQL ended a statement that took too long.
func timedOut(err error) bool {
	said, ok := serverError(err)
	return ok && said.Code == "57014"
}

// tooSlow: the statement or the round trip exceeded its time limit.
func tooSlow(err error) bool { return timedOut(err) || errors.Is(err, context.DeadlineExceeded) }

// Explain adds the remedy to an error that a pooler causes.
func Explain(err error) error {
	switch said, ok := errors.AsType[*pgconn.PgError](err); {
	case !ok:
	case said.Code == "42P05" || said.Code == "26000": // a prepared statement is there, or is not
		return fmt.Errorf("%w: behind a pooler such as PgBouncer, add default_query_exec_mode=exec to the URL", err)
	case strings.HasPrefix(said.Message, "unsupported startup parameter"):
		return fmt.Errorf("%w: behind a pooler such as PgBouncer, take that setting out of the URL and make it for the role", err)
	}
	return err
}
