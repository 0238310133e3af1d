package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// ServerError returns the error that PostgreSQL sent, and whether err has such an error that the connection survived.
func ServerError(err error) (*pgconn.PgError, bool) {
	var said *pgconn.PgError
	if !errors.As(err, &said) || said.SeverityUnlocalized == "FATAL" || said.SeverityUnlocalized == "PANIC" {
		return nil, false
	}
	return said, true
}

// Refusal returns PostgreSQL's error, and whether that error is about the data itself, so that a statement with fewer rows may
// succeed. Any other error would hit every statement, and passes with time.
func Refusal(err error) (*pgconn.PgError, bool) {
	said, ok := ServerError(err)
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

// HasState reports whether PostgreSQL has answered with one of the SQLSTATEs.
func HasState(err error, states ...string) bool {
	said, ok := ServerError(err)
	return ok && slices.Contains(states, said.Code)
}

// IsUnstorable reports a name with bytes that the database's encoding does not have.
func IsUnstorable(err error) bool { return HasState(err, "22021", "22P05") }

// IsDuplicate reports that a unique index has the key already.
func IsDuplicate(err error) bool { return HasState(err, "23505") }

// IsDuplicateTable reports that a table cannot be created because it exists.
func IsDuplicateTable(err error) bool { return HasState(err, "42P07") }

// IsSchemaMissing reports that a table, function, column or schema does not exist.
func IsSchemaMissing(err error) bool { return HasState(err, "42P01", "42883", "42703", "3F000") }

func timedOut(err error) bool { return HasState(err, "57014") }

// IsTooSlow reports that a statement or a round trip has exceeded its time limit.
func IsTooSlow(err error) bool { return timedOut(err) || errors.Is(err, context.DeadlineExceeded) }

// Explain adds the remedy to an error that a pooler causes.
func Explain(err error) error {
	switch said, ok := errors.AsType[*pgconn.PgError](err); {
	case !ok:
	case said.Code == "42P05" || said.Code == "26000": // a prepared statement is there, or is not
		return fmt.Errorf("%w: behind a pooler such as PgBouncer, add default_query_exec_mode=exec to the URL", err)
	case strings.HasPrefix(said.Message, "unsupported startup parameter"):
		return fmt.Errorf("%w: behind a pooler such as PgBouncer, take that setting out of the URL and set it on the database role", err)
	}
	return err
}
