package migrate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// sqlPublished names the published tables that a migration may concern, with the number of their columns.
const sqlPublished = `
SELECT DISTINCT tablename::text, relnatts::integer FROM pg_publication_tables
JOIN pg_namespace AS n ON nspname = schemaname JOIN pg_class ON relnamespace = n.oid AND relname = tablename
WHERE schemaname = ANY (current_schemas(false)) AND (tablename ~ '^(headcount_|users|quarantine$)') ORDER BY 1`

type publishedTable struct {
	Name    string
	Columns int
}

func readPublished(ctx context.Context, tx pgx.Tx) ([]publishedTable, error) {
	rows, _ := tx.Query(ctx, sqlPublished, pgx.QueryExecModeExec) // the rows have the error too
	return pgx.CollectRows(rows, pgx.RowToStructByPos[publishedTable])
}

// sparingSubscribers changes the schema. Logical replication does not send such changes, and a subscriber stops at the
// first row of a table or a column that it lacks. So only an operator may add to what is published.
func (s *Schema) sparingSubscribers(ctx context.Context, tx pgx.Tx, change func() error) error {
	before, err := readPublished(ctx, tx)
	if err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	after, err := readPublished(ctx, tx)
	var names []string
	for _, table := range after {
		if !slices.Contains(before, table) {
			names = append(names, table.Name)
		}
	}
	if err != nil || names == nil {
		return err
	}
	what := fmt.Sprintf("a publication has %s, and its subscribers stop until they have the same tables and columns: see docs/POSTGRES.md#logical-replication",
		strings.Join(names, ", "))
	if s.warn == nil {
		return fmt.Errorf("%s, and then run headcount migrate up", what)
	}
	s.warn("warning: " + what)
	return nil
}
