package pgsink

import (
	"fmt"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
)

// statements counts the statements that began to write to users. A sequence is not rolled back, and an upsert fires
// the triggers of both kinds.
const statements = `
CREATE SEQUENCE inserts; CREATE SEQUENCE upserts; SELECT nextval('inserts'), nextval('upserts');
CREATE FUNCTION statement() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nextval(TG_ARGV[0]); RETURN NULL; END $$;
CREATE TRIGGER inserts BEFORE INSERT ON users EXECUTE FUNCTION statement('inserts');
CREATE TRIGGER upserts BEFORE UPDATE ON users EXECUTE FUNCTION statement('upserts')`

func TestNewRowsAreInsertedAndOthersUpserted(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, options := range map[string]string{"prepared": "", "as for a pooler": "&default_query_exec_mode=exec"} {
		t.Run(name, func(t *testing.T) {
			url := pgtest.NewDatabase(t)
			mustMigrate(t, url)
			pgtest.Exec(t, url, statements+";"+audit+`; ALTER TABLE users ADD CHECK (id <> 'refused')`)
			s, outbox, model := mustOpen(t, url+options, testOptions(t)), copytest.NewLog(1), memberships{}
			lead(t, s, testStream, outbox)
			write := func(what, prefix string, expiry int64, wantInserts int, rows ...fsm.Record) {
				t.Helper()
				const sql = `SELECT (SELECT last_value FROM inserts) - (SELECT last_value FROM upserts)`
				before := pgtest.Query[int](t, url, sql)
				for i := range 2*pieceRows - len(rows) {
					rows = append(rows, put(fmt.Sprint(prefix, i), "s", expiry))
				}
				model.Apply(rows)
				delete(model, membership{"refused", "s"})
				outbox.Append(rows...)
				pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
				copytest.RequireEqual(t, usersTable(t, url), model)
				if got := pgtest.Query[int](t, url, sql) - before; got != wantInserts {
					t.Errorf("%s: %d plain INSERTs, want %d", what, got, wantInserts)
				}
			}
			write("new rows", "a", 1, 2, put("z", "s", 1))
			write("renewals", "a", 2, 0, put("z", "s", 1))
			write("a refused row", "b", 1, 2, put("refused", "s", 1))
			write("a renewal that the sample misses", "c", 1, 2, put("z", "s", 2), end("a0", "s"))
			changes := pgtest.Query[int](t, url, `SELECT count(*) FROM audit WHERE id LIKE 'c%' OR id = 'z'`)
			if status := s.Status(); changes != 2*pieceRows || status.Errors != 0 || status.Quarantined != 1 {
				t.Errorf("%d changes; status: %+v", changes, status)
			}
		})
	}
}
