package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/internal/audience"
	"headcount/internal/testenv/population"
	"headcount/pg/pglocal"
	"headcount/pgsink"
)

// postgresTuning lets joins and sorts stay in memory, and tells the planner that the table is cached.
const postgresTuning = `SET work_mem = '2GB'; SET effective_cache_size = '16GB'; SET statement_timeout = '10min'`

// withTable fills the table that Headcount copies to, in a PostgreSQL that runs until use returns.
func withTable(ctx context.Context, nodes local.Options, held holding, found *report.Jobs, use func(*pglocal.Server, *pgx.Conn) error) (err error) {
	dir := filepath.Join(nodes.Dir, fmt.Sprint("postgresql-", nodes.Port))
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	server, err := pglocal.Start(ctx, pglocal.Options{Dir: dir, Port: nodes.Port + dayPostgresPorts})
	if err != nil {
		return err
	}
	defer server.Kill() // nothing of it is kept
	if err := pgsink.MigrateUp(ctx, server.URL()); err != nil {
		return err
	}
	conn, err := pgx.Connect(ctx, server.URL())
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()                                      // the server ends next
	if _, err := conn.Exec(ctx, `ALTER TABLE users SET UNLOGGED`); err != nil { // only to shorten the load
		return err
	}
	fmt.Fprintf(found.Progress, "filling PostgreSQL with %s memberships\n", report.Grouped(float64(held.people.Memberships)))
	fill := func(ctx context.Context) error {
		return peers.CopyPopulation(ctx, conn, held.people, func(m population.Membership) int64 { return held.filled + m.Lifetime })
	}
	if err := peers.WithoutIndexes(ctx, conn, fill); err != nil {
		return fmt.Errorf("filling PostgreSQL: %w", err)
	}
	return use(server, conn)
}

// measurePostgres loads the population into the table, and times the questions in SQL.
func (c *audiencesCommand) measurePostgres(ctx context.Context, held holding, questions []question, found *report.Jobs) error {
	return withTable(ctx, c.nodes, held, found, func(server *pglocal.Server, conn *pgx.Conn) error {
		if _, err := conn.Exec(ctx, postgresTuning); err != nil {
			return err
		}
		s := &store{Service: &drive.Service{Pids: []int{server.Pid()}}, holding: held}
		for _, q := range questions {
			j := s.job(fmt.Sprintf("%s: postgresql", q), func(context.Context, int, drive.Workload) (drive.Sender, error) { return sqlAsker{ctx, conn, q}, nil }, 1)
			j.Most = askTimes
			found.Measure(ctx, "questions", 1, askTime, drive.Turn{j})
		}
		return nil
	})
}

// sqlAsker asks PostgreSQL one question again and again.
type sqlAsker struct {
	ctx  context.Context
	conn *pgx.Conn
	question
}

func (a sqlAsker) Send(_ []drive.Membership, due time.Time, t *drive.Tally) (pause time.Duration) {
	rows, _ := a.conn.Query(a.ctx, a.sql()) // the rows have the error too
	got, err := pgx.CollectRows(rows, pgx.RowToStructByPos[segmentCount])
	if err != nil {
		t.Failed(err)
		return drive.ErrorPause
	}
	took := time.Since(due)
	if a.form == ranking && !slices.Equal(got, a.top()) || a.form != ranking && !a.isRight(got[0].UsersCount) {
		t.Wrong(fmt.Errorf("%s: %v", a.question, got))
		return drive.ErrorPause
	}
	t.Answered(took, 1)
	return 0
}

func (a sqlAsker) Close() {} // the connection stays

// sql is the question as a statement whose rows are a title and a count.
func (q question) sql() string {
	live := fmt.Sprintf("expired_segment > to_timestamp(%d)", max(q.query.Now, q.query.At))
	users := q.selectUsers(q.query.Expr.Root, live)
	if q.form != ranking {
		return fmt.Sprintf("SELECT '', count(*) FROM (%s) a", users)
	}
	return fmt.Sprintf("SELECT segment, count(*) FROM users WHERE id IN (%s) AND %s AND segment NOT IN ('%s') GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT %d",
		users, live, strings.Join(q.query.Expr.Operands.Labels(), "', '"), rankLimit)
}

// selectUsers selects the IDs of a term in which NOT occurs only after AND. It uses joins, which PostgreSQL runs in
// parallel, and not INTERSECT, UNION or EXCEPT, which it does not.
func (q question) selectUsers(t audience.Term, live string) string {
	if t.Op == audience.Member {
		o := q.query.Expr.Operands[t.Operand]
		if o.Kind == audience.Category {
			return fmt.Sprintf("SELECT DISTINCT id FROM users WHERE segment LIKE '%s%%' AND %s", o.Name, live)
		}
		return fmt.Sprintf("SELECT id FROM users WHERE segment = '%s' AND %s", o.Name, live)
	}
	const (
		both    = "SELECT id FROM (%s) a JOIN (%s) b USING (id)"
		without = "SELECT id FROM (%s) a WHERE NOT EXISTS (SELECT FROM (%s) b WHERE b.id = a.id)"
		outside = "SELECT id FROM (%s) a WHERE abs(hashtextextended(id || '%s', 0) %% %d) >= %d"
	)
	users := q.selectUsers(t.Args[0], live)
	for _, arg := range t.Args[1:] {
		switch {
		case t.Op == audience.Or:
			users += " UNION ALL " + fmt.Sprintf(without, q.selectUsers(arg, live), users)
		case arg.Op == audience.Not && q.query.Expr.Operands[arg.Args[0].Operand].Kind == audience.Sample:
			sample := q.query.Expr.Operands[arg.Args[0].Operand]
			users = fmt.Sprintf(outside, users, sample.Name, audience.WholeShare, sample.Share)
		case arg.Op == audience.Not:
			users = fmt.Sprintf(without, users, q.selectUsers(arg.Args[0], live))
		default:
			users = fmt.Sprintf(both, users, q.selectUsers(arg, live))
		}
	}
	return users
}
