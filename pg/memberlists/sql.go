package memberlists

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
)

// The query is made of constant texts, and [selection.check] evaluates the expression. So no title becomes SQL.
const (
	// With these settings, ORDER BY id means the primary key, and ORDER BY id || '' the index of segments and a sort.
	sqlForce = `SET LOCAL enable_sort = off; SET LOCAL enable_seqscan = off; SET LOCAL jit = off`

	sqlColumns = `segment, expired_segment::timestamptz`

	// sqlWalk is for one operand: before PostgreSQL 17, an ordered scan checks a list of titles in the table, not in the index.
	sqlWalk = `(SELECT id, ` + sqlColumns + ` FROM users WHERE %s AND id > @after::text AND %s ORDER BY 1)`
	sqlSort = `(SELECT id || '' AS id, ` + sqlColumns + ` FROM users WHERE %s AND id || '' > @after::text AND %s ORDER BY 1)`

	// sqlSortOnly is sqlSort for a plan that merges nothing. It copies no ID: this collation sorts like that of the primary key, but is another.
	sqlSortOnly = `SELECT id COLLATE "POSIX", ` + sqlColumns + ` FROM users WHERE %s AND id COLLATE "POSIX" > @after::text AND %s ORDER BY 1`

	sqlLookUp = `SELECT c.id, held.* FROM (SELECT DISTINCT id FROM (%s) AS found ORDER BY id) AS c, LATERAL (%s OFFSET 0) AS held ORDER BY c.id`

	// These say BETWEEN because = would make their ORDER BY void.
	sqlLookUpTitles = `SELECT one.* FROM unnest(%s) AS title, LATERAL (
		SELECT ` + sqlColumns + ` FROM users WHERE id BETWEEN c.id AND c.id AND segment = title.title AND %s ORDER BY id LIMIT 1) AS one`
	sqlLookUpCategory = ` UNION ALL (SELECT ` + sqlColumns + ` FROM users WHERE id BETWEEN c.id AND c.id AND %s AND %s ORDER BY id OFFSET 0)`

	sqlInCover = ` AND id IN (SELECT id FROM users WHERE %s AND %s)`
)

// parameters are those of a statement that is being written.
type parameters pgx.NamedArgs

// add returns what stands for a value of a type.
func (p parameters) add(value any, sqlType string) string {
	name := fmt.Sprint("p", len(p))
	p[name] = value
	return "@" + name + "::" + sqlType
}

var likeEscaper = strings.NewReplacer(`\`, `\\`, `%`, `\%`, `_`, `\_`)

// in returns the condition that a row is of an operand, or of a draft with a category's prefix. The statements are planned with
// their parameters, so LIKE becomes a range of an index.
func (p parameters) in(o audience.Operand) string {
	if o.Kind == audience.Category {
		return "segment LIKE " + p.add(likeEscaper.Replace(o.Name)+"%", "text")
	}
	return "segment = " + p.add(o.Name, "text")
}

// inAny is [parameters.in] for several operands.
func (p parameters) inAny(operands audience.Operands) string {
	var conditions []string
	if titles := operands.Names(audience.Segment); titles != nil {
		conditions = append(conditions, "segment = ANY("+p.add(titles, "text[]")+")")
	}
	for _, o := range operands {
		if o.Kind == audience.Category {
			conditions = append(conditions, p.in(o))
		}
	}
	return "(" + strings.Join(conditions, " OR ") + ")"
}

func (s *selection) operands(numbers []int) (operands audience.Operands) {
	for _, number := range numbers {
		operands = append(operands, s.Expr.Operands[number])
	}
	return operands
}

// sql selects, by ID, the unexpired memberships in the expression's segments of all who may be in the audience.
func (s *selection) sql(p plan) (string, pgx.NamedArgs) {
	args := parameters{"after": s.lastID, "ended": s.At - s.At%s.BucketSeconds}
	live := s.table.Unexpired(`to_timestamp(@ended::bigint)`)
	if cover := s.cover(); s.Sizes == nil && p.walked == nil && !slices.Equal(cover, s.stored()) {
		live += fmt.Sprintf(sqlInCover, args.inAny(s.operands(cover)), live)
	}
	if p.walked == nil && !p.lookUp {
		return fmt.Sprintf(sqlSortOnly, args.inAny(s.operands(p.sorted)), live), pgx.NamedArgs(args)
	}
	var parts []string
	for _, o := range s.operands(p.walked) {
		parts = append(parts, fmt.Sprintf(sqlWalk, args.in(o), live))
	}
	if len(p.sorted) > 0 {
		parts = append(parts, fmt.Sprintf(sqlSort, args.inAny(s.operands(p.sorted)), live))
	}
	merged := strings.Join(parts, " UNION ALL ")
	if p.lookUp {
		return fmt.Sprintf(sqlLookUp, merged, s.sqlOfOneUser(args, live)), pgx.NamedArgs(args)
	}
	return `SELECT * FROM (` + merged + `) AS found ORDER BY id`, pgx.NamedArgs(args)
}

// sqlOfOneUser selects the rows of the user c.id in the expression's segments.
func (s *selection) sqlOfOneUser(args parameters, live string) string {
	stored := s.operands(s.stored())
	sql := fmt.Sprintf(sqlLookUpTitles, args.add(stored.Names(audience.Segment), "text[]"), live)
	for _, o := range stored {
		if o.Kind == audience.Category {
			sql += fmt.Sprintf(sqlLookUpCategory, args.in(o), live)
		}
	}
	return sql
}

// countRows counts the rows of an operand that meet a condition, which may use args.
func countRows(ctx context.Context, tx pgx.Tx, o audience.Operand, condition string, args parameters) (total int64, _ error) {
	var title string
	var count int64
	sql := `SELECT segment, count(*) FROM users WHERE ` + args.in(o) + ` AND ` + condition + ` GROUP BY segment`
	rows, _ := tx.Query(ctx, sql, pgx.QueryExecModeExec, pgx.NamedArgs(args)) // the rows have the error too
	_, err := pgx.ForEachRow(rows, []any{&title, &count}, func() error {
		if o.Matches(title) {
			total += count
		}
		return nil
	})
	return total, err
}

// HasRows reports whether a segment or a category has an unexpired row.
func HasRows(ctx context.Context, tx pgx.Tx, o audience.Operand) (bool, error) {
	for after := ""; ; { // a category's first rows may be a draft's
		args := parameters{"after": after}
		sql := `SELECT coalesce(min(segment), '') FROM users WHERE ` + args.in(o) + ` AND segment > @after::text AND expired_segment > now()`
		if err := tx.QueryRow(ctx, sql, pgx.QueryExecModeExec, pgx.NamedArgs(args)).Scan(&after); err != nil {
			return false, fmt.Errorf("looking for members of %s: %w", o.Phrase(), err)
		}
		if after == "" || o.Matches(after) {
			return after != "", nil
		}
	}
}
