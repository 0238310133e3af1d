package pgurl

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Raise returns an SQL expression for [PoolOptions.Guard]. It fails with the SQLSTATE code and the value of the
// expression message, unless that is NULL.
//
// Plain SQL has no RAISE, and the role may lack USAGE on PL/pgSQL. So the expression asks for a setting that is named
// after the error, and the [Pool] decodes PostgreSQL's complaint. A failed cast would be taken for a refused row.
func Raise(code, message string) string {
	return "current_setting('[" + code + " ' || " + message + " || ']')"
}

// ExecGuard runs such a guard outside of a [Pool].
func ExecGuard(ctx context.Context, tx pgx.Tx, guard string) error {
	_, err := tx.Exec(ctx, guard)
	return decodeRaised(err)
}

// QueueGuard adds the statements of such a guard to a batch.
func QueueGuard(batch *pgx.Batch, guard string) {
	for sql := range strings.SplitSeq(guard, ";") {
		QueueCheck(batch, sql)
	}
}

// QueueCheck adds one statement that may [Raise] an error to a batch.
func QueueCheck(batch *pgx.Batch, sql string, arguments ...any) {
	batch.Queue(sql, arguments...).Fn = func(results pgx.BatchResults) error {
		_, err := results.Exec()
		return decodeRaised(err)
	}
}

var raised = regexp.MustCompile(`\[(\w{5}) (.*)\]`)

// decodeRaised gives the error of a [Raise] its code and message. It returns other errors unchanged.
func decodeRaised(err error) error {
	const undefinedObject = "42704"
	if said, ok := errors.AsType[*pgconn.PgError](err); ok && said.Code == undefinedObject {
		if match := raised.FindStringSubmatch(said.Message); match != nil {
			said.Code, said.Message = match[1], match[2]
		}
	}
	return err
}
