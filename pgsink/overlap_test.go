package pgsink

import (
	"fmt"
	"log/slog"
	neturl "net/url"
	"strings"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/pglocal/pgproxy"
)

// backlog returns an outbox with these entries, options with which they are one full batch, and the table afterwards.
func backlog(t *testing.T, entries ...[]fsm.Record) (*copytest.Log, Options, memberships) {
	outbox, o, model := copytest.NewLog(1), testOptions(t), memberships{}
	outbox.EntriesMax = len(entries)
	for _, rows := range entries {
		outbox.Append(rows...)
		model.Apply(rows)
		o.FlushRowsMax += len(rows)
	}
	return outbox, o, model
}

// four returns an entry with a record and three new users.
func four(r fsm.Record, prefix string) []fsm.Record {
	return []fsm.Record{r, put(prefix+"1", "s", 1), put(prefix+"2", "s", 1), put(prefix+"3", "s", 1)}
}

// TestFlushesOverlapAndCommitInOrder: while the first is held up, the others write their rows but show nothing. Rows of
// a membership that is in an earlier one wait for it.
func TestFlushesOverlapAndCommitInOrder(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, audit)
	outbox, o, model := backlog(t, four(put("u", "s", 9), "a"), four(end("u", "s"), "b"), four(put("u", "s", 5), "c"), four(erase("b1"), "d"))
	o.LockTimeout = pgtest.Patience
	blocker := pgtest.Connect(t, url)
	if _, err := blocker.Exec(pgtest.Soon(t), `BEGIN; INSERT INTO users VALUES ('a1', 's', now())`); err != nil {
		t.Fatal(err)
	}
	s, quiet, quietOutbox := mustOpen(t, url, o), testStream, copytest.NewLog(1)
	quiet.Shard++ // a shard that keeps up takes none of the connections
	quietOutbox.Append(put("q", "s", 1))
	model.Apply([]fsm.Record{put("q", "s", 1)})
	lead(t, s, quiet, quietOutbox)
	pgtest.Eventually(t, "the quiet shard is copied", quietOutbox.IsDrained)
	before := usersTable(t, url)
	lead(t, s, testStream, outbox)
	pgtest.Eventually(t, "three flushes have written rows, and wait", func() bool {
		return pgtest.Query[int](t, url, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
			AND application_name = 'headcount' AND state = 'idle in transaction' AND backend_xid IS NOT NULL`) == 3
	})
	copytest.RequireEqual(t, usersTable(t, url), before)

	_ = blocker.Close(pgtest.Soon(t))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url), model)
	if got := pgtest.Query[string](t, url, `SELECT string_agg(op, ' ' ORDER BY op) FROM audit WHERE id = 'u'`); got != "DELETE INSERT INSERT" {
		t.Errorf("PostgreSQL saw %q", got)
	}
	if status := s.Status(); status.Flushes != 5 || status.RowsFlushed != 17 || status.Errors+status.Fenced != 0 {
		t.Errorf("status: %+v", status)
	}
}

// TestOverlapGivesWay: whatever keeps flushes from overlapping, every row is written once.
func TestOverlapGivesWay(t *testing.T) {
	t.Parallel()
	cut := func(harm pgproxy.Harm) func(*testing.T, string) string {
		return func(t *testing.T, url string) string {
			p, through := newProxy(t, url)
			p.Arm(&harm)
			return through
		}
	}
	const oneConnection = "the role has one connection" // the flushes wait for it, and may happen to get it in order
	for name, trouble := range map[string]func(t *testing.T, url string) (sinkURL string){
		"a connection is cut before its rows":  cut(pgproxy.Harm{Mark: []byte("third1")}),
		"a connection is cut after its commit": cut(pgproxy.Harm{Mark: []byte("recurs-late"), Answered: true}),
		"a row is refused": func(t *testing.T, url string) string {
			pgtest.Exec(t, url, `CREATE FUNCTION once() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN ASSERT nextval('tries') > 1; RETURN NEW; END $$;
CREATE SEQUENCE tries;
CREATE TRIGGER once BEFORE INSERT ON users FOR EACH ROW WHEN (NEW.id = 'third1') EXECUTE FUNCTION once()`)
			return url
		},
		"a trigger locks one row for all": func(t *testing.T, url string) string {
			pgtest.Exec(t, url, `CREATE TABLE total AS SELECT 0 AS n;
CREATE FUNCTION total() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE total SET n = n + 1; RETURN NEW; END $$;
CREATE TRIGGER total AFTER INSERT ON users FOR EACH ROW EXECUTE FUNCTION total();
CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    FOR i IN 1 .. 100 LOOP -- until a later flush has the row
        EXIT WHEN (SELECT xmax::text <> '0' FROM total);
        PERFORM pg_sleep(0.05);
    END LOOP;
    RETURN NEW;
END $$;
CREATE TRIGGER slow BEFORE INSERT ON users FOR EACH ROW WHEN (NEW.id = 'first1') EXECUTE FUNCTION slow()`)
			return url
		},
		oneConnection: func(t *testing.T, url string) string {
			role, as := pgtest.UniqueName("copier_"), mustParseURL(t, url)
			pgtest.Exec(t, url, strings.ReplaceAll(`CREATE ROLE copier LOGIN PASSWORD 'p' CONNECTION LIMIT 1;
GRANT ALL ON ALL TABLES IN SCHEMA public TO copier`, "copier", role))
			as.User = neturl.UserPassword(role, "p")
			return as.String()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := pgtest.NewDatabase(t)
			mustMigrate(t, url)
			pgtest.Exec(t, url, audit)
			outbox, o, model := backlog(t, four(erase("u"), "first"), four(put("u", "recurs-late", 1), "second"),
				four(put("v", "s", 1), "third"), four(put("w", "s", 1), "fourth"))
			logged := &warnings{}
			o.Logger, o.LockTimeout = slog.New(slog.NewTextHandler(logged, nil)), 2*time.Second
			lead(t, mustOpen(t, trouble(t, url), o), testStream, outbox)
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			copytest.RequireEqual(t, usersTable(t, url), model)
			if changes := pgtest.Query[int](t, url, `SELECT count(*) FROM audit`); changes != len(model) {
				t.Errorf("%d changes for %d rows", changes, len(model))
			}
			if name != oneConnection && !logged.contain("flushes cannot overlap") {
				t.Error("the trouble was not met")
			}
		})
	}
}

// The second flush reads the user's rows while the first has not committed its own.
func TestATriggerSeesAllEarlierRowsOfAUser(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ condition, want string }{
		"always writes":          {"true", "first 1, second 2"},
		"writes for both of two": {"count(*) = 2", "second 2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := pgtest.NewDatabase(t)
			mustMigrate(t, url)
			pgtest.Exec(t, url, `CREATE TABLE seen (segment text, memberships int);
CREATE SEQUENCE looks;
CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF (SELECT `+c.condition+` FROM users WHERE id = NEW.id LIMIT 1) THEN
        INSERT INTO seen SELECT NEW.segment, count(*) FROM users WHERE id = NEW.id;
    END IF;
    PERFORM nextval('looks');
    WHILE (SELECT last_value < 2 FROM looks) LOOP PERFORM pg_sleep(0.01); END LOOP;
    RETURN NEW;
END $$;
CREATE TRIGGER look AFTER INSERT ON users FOR EACH ROW WHEN (NEW.id = 'u') EXECUTE FUNCTION look()`)
			outbox, o, model := backlog(t, four(put("u", "first", 1), "a"), four(put("u", "second", 1), "b"))
			lead(t, mustOpen(t, url, o), testStream, outbox)
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			copytest.RequireEqual(t, usersTable(t, url), model)
			got := pgtest.Query[string](t, url, `SELECT coalesce(string_agg(segment || ' ' || memberships, ', ' ORDER BY segment), 'nothing') FROM seen`)
			if got != c.want {
				t.Errorf("the trigger saw %s", got)
			}
		})
	}
}

// The sample before a plain INSERT reads users, which must not be taken for a read by the trigger.
func TestATriggerThatUsesNoTableLetsAUsersRowsOverlap(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `CREATE SEQUENCE calls;
CREATE FUNCTION meet() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM nextval('calls');
    WHILE (SELECT last_value < 2 FROM calls) LOOP PERFORM pg_sleep(0.01); END LOOP;
    RETURN NEW;
END $$;
CREATE TRIGGER meet AFTER INSERT ON users FOR EACH ROW WHEN (NEW.id = 'u') EXECUTE FUNCTION meet()`)
	outbox, o, model := backlog(t,
		append(four(put("u", "first", 1), "a"), four(put("v", "s", 1), "b")...),
		append(four(put("u", "second", 1), "c"), four(put("w", "s", 1), "d")...))
	o.pieceRows = 8
	lead(t, mustOpen(t, url, o), testStream, outbox)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url), model)
	if calls := pgtest.Query[int](t, url, `SELECT last_value FROM calls`); calls != 2 {
		t.Errorf("the user's two rows were written %d times", calls)
	}
}

// The first flush takes longer than the second would wait for one that stands still.
func TestOverlapWaitsForASlowFlush(t *testing.T) {
	testenv.Long(t, "takes six seconds")
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.25); RETURN NEW; END $$;
CREATE TRIGGER slow BEFORE INSERT ON users FOR EACH ROW WHEN (NEW.id LIKE 'a%000') EXECUTE FUNCTION slow()`)
	var first, second []fsm.Record
	for i := range 20_000 {
		first, second = append(first, put(fmt.Sprintf("a%05d", i), "s", 1)), append(second, put(fmt.Sprint("b", i), "s", 1))
	}
	outbox, o, _ := backlog(t, first, second)
	logged := &warnings{}
	o.Logger, o.LockTimeout, o.Connections = slog.New(slog.NewTextHandler(logged, nil)), 6*time.Second, 2
	s := mustOpen(t, url, o)
	lead(t, s, testStream, outbox)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	if logged.contain("flushes cannot overlap") || s.Status().Flushes != 2 {
		t.Errorf("the two flushes did not overlap: %+v", s.Status())
	}
}
