package memberlists

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
	"headcount/internal/csvsafe"
	"headcount/internal/draft"
	"headcount/internal/record"
	"headcount/internal/testenv/bouncer"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// The sizes are drawn at random, so that every plan gets its turn: they may decide only the speed.
func TestListsEqualPlainSets(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"direct": func(*fixture) {},
		"pooled": func(f *fixture) { f.open(bouncer.InTransactionMode(f.T, f.url, 0)) },
		"old layout": func(f *fixture) {
			f.exec(`DROP FUNCTION headcount_expires_by CASCADE; ALTER TABLE users DROP expires_by;
				CREATE INDEX users_segment_day ON users (segment, ((expired_segment AT TIME ZONE 'UTC')::date))`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, seed := newFixture(t), rand.Uint64()
			t.Log("seed", seed)
			prepare(f)
			f.compareWithSets(rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

func (f *fixture) compareWithSets(random *rand.Rand) {
	ids := []string{`a,b`, `"q"`, `\.`, " x", "зоя", "=1+1", "two\nlines", "Z", "NULL"}
	for i := range 200 {
		ids = append(ids, fmt.Sprint("u", i))
	}
	slices.Sort(ids)
	titles, now := []string{"a", "b", "NULL", "it's {@after}", "b_1", `b%\`, "bx1", draft.First().Title("b")}, f.view.Now()
	held, ending, lasting := map[[2]string]bool{}, map[[2]string]bool{}, map[[2]string]bool{}
	var rows [][]any
	for _, id := range ids {
		for _, title := range titles {
			expiry := []int64{0, now - 9e6, now - 30, now - 29, now + 100, record.Never}[random.IntN(6)]
			held[[2]string{id, title}] = expiry > now || expiry == now-29 && random.IntN(2) == 0 // or it was written too late
			ending[[2]string{id, title}] = expiry < now
			lasting[[2]string{id, title}] = expiry == record.Never
			if expiry > 0 {
				rows = append(rows, []any{id, title, time.Unix(expiry, 0)})
			}
		}
	}
	must(f.conn.CopyFrom(f.Context(), pgx.Identifier{"users"}, []string{"id", "segment", "expired_segment"}, pgx.CopyFromRows(rows)))
	f.cluster = &plainCluster{held: held, ending: ending, lasting: lasting, pending: map[string]audience.Pending{}}

	expressions := []string{
		"a", "nobody", "a OR b OR NULL", "a AND b", "a AND NOT a", `(a OR "it's {@after}") AND NOT (b AND NULL)`,
		"b*", "b* AND NOT b_*", `a AND NOT "b%\\"*`, "* AND NOT b", "b_* AND a OR bx1 AND NOT b_1", "b AND b*", "a AND NOT SAMPLE(50%, x) OR b_* AND SAMPLE(50%, x)",
	}
	for _, expression := range slices.Repeat(expressions, 5) {
		f.later = []int64{0, 0, now + 86400}[random.IntN(3)]
		for _, title := range titles {
			f.view.Sizes[title] = []int64{0, 5, 1e6}[random.IntN(3)]
		}
		e := must(audience.Parse(expression))
		want := slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
			includedBy := func(members map[[2]string]bool) bool {
				return e.Root.Includes(func(operand int) bool {
					o := e.Operands[operand]
					return o.Kind == audience.Sample && inSample(id) || slices.ContainsFunc(titles, func(title string) bool { return o.Matches(title) && members[[2]string{id, title}] })
				})
			}
			return !includedBy(held) || f.later != 0 && !includedBy(lasting)
		})
		limit := []int{7, 40, max(1, len(want))}[random.IntN(3)]
		for rest, after := want, ""; ; rest, after = rest[limit:], rest[limit-1] {
			page := must(f.list(expression, after, limit))
			if !slices.Equal(page.IDs, rest[:min(limit, len(rest))]) || page.More != (len(rest) > limit) {
				f.Fatalf("%s by %v: %+v, want %d of %q", expression, f.view.Sizes, page, limit, rest)
			} else if !page.More {
				break
			}
		}
		cells := slices.Concat(must(csv.NewReader(must(f.list(expression, "", 0)).Stream(CSV)).ReadAll())...)
		var lines []string
		for d := json.NewDecoder(must(f.list(expression, "", 0)).Stream(NDJSON)); d.More(); {
			var user struct{ ID string }
			must(0, d.Decode(&user))
			lines = append(lines, user.ID)
		}
		isCellOf := func(cell, id string) bool { return cell[0] != '=' && csvsafe.FromPlain(cell) == id }
		if cells[0] != "id" || !slices.EqualFunc(cells[1:], want, isCellOf) || !slices.Equal(lines, want) {
			f.Fatalf("%s by %v: streamed %q and %q, want %q", expression, f.view.Sizes, cells, lines, want)
		}
	}
	if c := f.cluster; c.withheld > 0 || c.differing != nil {
		f.Errorf("of a table that is right, %d users were withheld, and %q differ", c.withheld, c.differing)
	}
}

// The statistics are from before the segments were written.
func TestPostgresFollowsThePlan(t *testing.T) {
	f := newFixture(t)
	f.fill("old", 5000)
	f.exec(`ANALYZE users`)
	f.fill("big", 5000)
	f.fill("large", 5000)
	f.fill("tiny", 5)
	for expression, want := range map[string][3]int{ // scans of the primary key, scans of the other index, sorts
		"big": {1, 0, 0}, "tiny": {0, 1, 1}, "big AND tiny": {1, 1, 1}, "big AND NOT tiny": {2, 0, 0},
		"big OR large OR tiny": {2, 1, 1}, "(big OR tiny) AND NOT large": {2, 1, 1},
		"b*": {1, 0, 0}, "t*": {0, 1, 1}, "t* AND NOT l*": {3, 1, 1}, "* AND NOT large": {1, 0, 0},
	} {
		tx := must(f.conn.Begin(t.Context()))
		s := must(newSelection(t.Context(), tx, Query{Expr: must(audience.Parse(expression)), Limit: 10}, f.view))
		sql, args := s.sql(s.planPage())
		f.exec(sqlForce)
		rows := must(tx.Query(t.Context(), `EXPLAIN DECLARE c NO SCROLL CURSOR FOR `+sql, pgx.QueryExecModeExec, args))
		plan := strings.Join(must(pgx.CollectRows(rows, pgx.RowTo[string])), "\n")
		if got := [3]int{strings.Count(plan, "users_pkey"), strings.Count(plan, pglayout.Index), strings.Count(plan, "Sort  (")}; got != want {
			t.Errorf("%s: %v, want %v:\n%s", expression, got, want, plan)
		}
		pgurl.End(tx.Rollback)
	}
}

// Under the short timeout of the first plan, the view never gets past one user.
func TestASlowPageGoesOnWithTheOtherPlan(t *testing.T) {
	f := newFixture(t)
	f.fill("a", 100)
	f.exec(`ALTER TABLE users RENAME TO stored;
		CREATE FUNCTION passes(id text) RETURNS boolean STABLE LANGUAGE plpgsql AS $$ BEGIN
			IF id = 'u100004' AND current_setting('statement_timeout') = '100ms' THEN PERFORM pg_sleep(100); END IF;
			RETURN current_setting('statement_timeout') = '100ms' OR id <> 'u100005';
		END $$;
		CREATE VIEW users AS SELECT * FROM stored WHERE passes(id)`)
	if page := must(f.list("a", "", 5)); strings.Join(page.IDs, " ") != "u100001 u100002 u100003 u100004 u100006" || !page.More {
		t.Errorf("%+v", page)
	}
}

func TestStreams(t *testing.T) {
	f := newFixture(t)
	const users = 2 * fetchRowsMax
	f.fill("a", users)
	f.fill("b", fetchRowsMax/2-1)
	f.exec(`INSERT INTO users (id, segment, expired_segment) VALUES ('=1', 'b', 'infinity'), ('u105000', 'b', 'infinity')`)

	// The rows of u105000 are in two batches.
	text := string(must(io.ReadAll(must(f.list("a OR b", "", 0)).Stream(Spreadsheet))))
	if !strings.HasPrefix(text, "\ufeff'id\n\"'=1\"\n\"u100001\"\n") || strings.Count(text, "\n") != users+2 {
		t.Errorf("%d lines: %.40q", strings.Count(text, "\n"), text)
	}
	if n := testing.AllocsPerRun(1, func() { must(io.Copy(io.Discard, must(f.list("a", "", 0)).Stream(CSV))) }); n > users/10 {
		t.Errorf("%v allocations for %d users", n, users)
	}
	if _, err := f.list("a", "\xff", 0); !errors.Is(err, ErrAfter) {
		t.Errorf("after a broken ID: %v", err)
	}

	var open []*List
	for range f.db.streamsMax() {
		open = append(open, must(f.list("a", "", 0)))
	}
	if _, err := f.list("a", "", 0); !errors.Is(err, ErrBusy) {
		t.Errorf("one stream too many: %v", err)
	}
	must(f.list("a", "", 1))
	open[0].Close()

	f.db.stallMax = time.Millisecond
	stalled := must(f.list("a", "", 0))
	<-stalled.stream.released
	if _, err := io.ReadAll(stalled.Stream(CSV)); !errors.Is(err, errStalled) {
		t.Errorf("after a stall: %v", err)
	}

	cut := open[1].Stream(NDJSON)
	must(cut.Read(make([]byte, 1)))
	f.exec(`SELECT pg_terminate_backend($1)`, int64(open[1].cursor.tx.Conn().PgConn().PID()))
	if _, err := io.ReadAll(cut); err == nil {
		t.Error("a stream without its connection has ended well")
	}
	f.db.Close()
	if _, err := io.ReadAll(open[2].Stream(CSV)); err == nil {
		t.Error("a stream has ended well after the node stopped")
	}
}
