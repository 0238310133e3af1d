package pgsink

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/internal/wait"
	"headcount/pg/pglayout"
	"headcount/pg/resync"
	"headcount/pgsink/internal/migrate"
)

const day = 86_400

// releasedDatabase has the table of the earlier releases with 20,000 rows in the segments s0 to s3. Of every twenty, so
// many expired months ago; the others expire within two weeks, but for a few odd ones.
func releasedDatabase(t *testing.T, expired int, before string) string {
	t.Helper()
	url := pgtest.NewDatabase(t)
	s := mustOpen(t, url, Options{})
	if err := s.schema.Apply(pgtest.Soon(t), 0, migrate.Newest); err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, url, before+fmt.Sprintf(`;
		INSERT INTO users (id, segment, expired_segment)
		SELECT 'u' || i / 4, 's' || i %% 4, date_trunc('second', now()) + CASE WHEN i / 4 %% 20 < %d THEN -100 - i %% 200 ELSE 1 + i %% 13 END * interval '1 day'
		FROM generate_series(0, 19999) AS i;
		INSERT INTO users VALUES ('far', 's0', date_trunc('second', now()) + interval '399 days'), ('just', 's0', date_trunc('second', now()) - interval '1 hour');
		ANALYZE users`, expired))
	return url
}

// sqlReleasedUpsert knows nothing of the column expires_by.
const sqlReleasedUpsert = `
INSERT INTO users SELECT id, segment, to_timestamp(expiry) FROM unnest($1::text[], $2::text[], $3::bigint[]) AS k (id, segment, expiry)
ON CONFLICT (id, segment) DO UPDATE SET expired_segment = excluded.expired_segment`

const partitioned = `
CREATE TABLE parts (LIKE users INCLUDING DEFAULTS) PARTITION BY HASH (id);
DROP TABLE users; ALTER TABLE parts RENAME TO users; ALTER TABLE users ADD PRIMARY KEY (id, segment);
CREATE TABLE "Even" PARTITION OF users FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE odd PARTITION OF users FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE INDEX users_segment_day ON users (segment, ((expired_segment AT TIME ZONE 'UTC')::date))`

func layoutOf(t *testing.T, url string) pglayout.State {
	t.Helper()
	s := mustOpen(t, url, Options{})
	defer s.Close()
	state, err := s.schema.ReadLayout(pgtest.Soon(t))
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// requireListed compares a listing of each segment by the index, as of an hour and a half ago, with all rows.
func requireListed(t *testing.T, url string) {
	t.Helper()
	s, now := mustOpen(t, url, Options{}), time.Now().Unix()-5400
	defer s.Close()
	const live = `SELECT count(*) FROM users WHERE segment = $1 AND expired_segment > to_timestamp($2::bigint)`
	for _, title := range []string{"s0", "s1", "s2", "s3"} {
		listed := 0
		err := s.Database().Members(pgtest.Soon(t), resync.Mark{Now: now}, []string{title}, func(_, _ []byte, _ int64) error {
			listed++
			return nil
		})
		if want := pgtest.Query[int](t, url, live, title, now); err != nil || listed != want || want == 0 {
			t.Fatalf("%s: %d members are listed (%v), and the table has %d", title, listed, err, want)
		}
	}
}

// rowsRead returns how many rows of the table a query fetches.
func rowsRead(t *testing.T, url, condition string) (rows int) {
	t.Helper()
	err := pgx.BeginFunc(pgtest.Soon(t), pgtest.Connect(t, url), func(tx pgx.Tx) error {
		if _, err := tx.Exec(pgtest.Soon(t), `SET LOCAL enable_seqscan = off; SELECT id FROM users WHERE `+condition); err != nil {
			return err
		}
		return tx.QueryRow(pgtest.Soon(t), `SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_xact_user_tables`).Scan(&rows)
	})
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

func TestConversionKeepsTheRowsAndRewritesFew(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		expired int
		before  string
	}{"live": {1, ""}, "expired": {19, ""}, "partitioned": {19, partitioned}} {
		t.Run(name, func(t *testing.T) {
			if c.before != "" && pgtest.Query[int](t, pgtest.ServerURL(), `SELECT current_setting('server_version_num')::int`) < 13_00_00 {
				t.Skip("such a table takes the trigger from PostgreSQL 13 on")
			}
			url := releasedDatabase(t, c.expired, c.before)
			const all = `SELECT md5(string_agg(concat(id, segment, expired_segment, updated_at), '' ORDER BY id, segment)) FROM users`
			want, written := pgtest.Query[string](t, url, all), pgtest.Query[string](t, url, `SELECT xmin::text FROM users WHERE id = 'u0' LIMIT 1`)
			requireListed(t, url)
			mustMigrate(t, url)
			if state := layoutOf(t, url); !state.Done() || pgtest.Query[string](t, url, all) != want {
				t.Fatalf("the rows have changed, or the layout is %+v", state)
			}
			if n := pgtest.Query[int](t, url, `SELECT count(*) FROM users WHERE xmin::text <> $1`, written); n < 1000 || n > 1002 {
				t.Errorf("%d rows were written, want the twentieth that is unlike the others", n)
			}
			requireListed(t, url)
			live := (20 - c.expired) * 250
			if n := rowsRead(t, url, `segment = 's1' AND `+layoutOf(t, url).Unexpired("now()")); n != live {
				t.Errorf("a listing of %d members reads %d rows", live, n)
			}
		})
	}
}

// Earlier releases and the statements in the manual know nothing of the column.
func TestStatementsThatDoNotSetTheColumnAreListed(t *testing.T) {
	t.Parallel()
	url := releasedDatabase(t, 19, "")
	mustMigrate(t, url)
	now := time.Now().Unix()
	pgtest.Exec(t, url, sqlReleasedUpsert, []string{"new", "u0", "u19"}, []string{"s0", "s1", "s2"}, []int64{now + 60, now + 60, now + 90*day})
	pgtest.Exec(t, url, `SET session_replication_role = replica; SET search_path = '';
		INSERT INTO public.users VALUES ('a', 's0', 'infinity'), ('b', 's0', '-infinity'), ('c', 's0', '294276-12-31 UTC'), ('d', 's0', '1900-01-01');
		UPDATE public.users SET expired_segment = now() + interval '100 days' WHERE segment = 's3';
		UPDATE public.users SET expired_segment = now() - interval '100 days' WHERE id = 'far'`)
	requireListed(t, url)
	if n := pgtest.Query[int](t, url, `SELECT count(*) FROM users WHERE NOT `+pglayout.Right("users")); n != 0 {
		t.Errorf("%d rows are wrong", n)
	}
}

func TestRetentionReadsLittleOfWhatItKeeps(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `INSERT INTO users SELECT i, 's' || i % 7, now() - i / 10 * interval '1 day' FROM generate_series(1, 3700) AS i; ANALYZE users`)
	expired := layoutOf(t, url).Expired(`now() - interval '365 days'`)
	if n := pgtest.Query[int](t, url, `SELECT count(*) FROM users WHERE `+expired); n != 51 {
		t.Errorf("%d rows are found, want 51", n)
	}
	if n := rowsRead(t, url, expired); n > 51+300 {
		t.Errorf("%d of 3,700 rows are read", n)
	}
}

// The rows whose renewal passes expires_by are spread over four weeks.
func TestRenewalsAreSpreadInTheIndex(t *testing.T) {
	t.Parallel()
	url, outbox, now := pgtest.NewDatabase(t), copytest.NewLog(1), time.Now().Unix()
	mustMigrate(t, url)
	pgtest.Exec(t, url, `ALTER TABLE users DISABLE TRIGGER zz_expires_by`) // the statements set the column themselves
	s := mustOpen(t, url, testOptions(t))
	lead(t, s, testStream, outbox)
	writeAll := func(expiry int64, wantDays int) {
		t.Helper()
		outbox.Append(copytest.Listing("s", 1, 10_000, expiry)...)
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
		days := pgtest.Query[[]int](t, url, `SELECT ARRAY(SELECT count(*) FROM users WHERE `+pglayout.Close("users")+` GROUP BY expires_by)`)
		if len(days) != wantDays || slices.Min(days) < 10_000/wantDays*3/4 {
			t.Errorf("the rows that are right are spread as %v, want %d even days", days, wantDays)
		}
	}
	writeAll(now, 1)
	writeAll(now+16*day, 28)
}

// Whoever converts is cut off again and again while flushes go on, in the end also within the build of the index.
func TestConversionGoesOnWhereItWasCutOff(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url := releasedDatabase(t, 10, "")
	model, outbox, draw := usersTable(t, url), copytest.NewLog(1), rand.New(rand.NewPCG(3, 4))
	lead(t, mustOpen(t, url, testOptions(t)), testStream, outbox)
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for now := time.Now().Unix(); ctx.Err() == nil; wait.Pause(ctx, time.Millisecond) {
			renewal := []fsm.Record{put(fmt.Sprint("u", draw.IntN(6000)), fmt.Sprint("s", draw.IntN(4)), now+draw.Int64N(100*day))}
			model.Apply(renewal)
			outbox.Append(renewal...)
		}
	})
	defer writing.Wait()
	defer stop()

	holder := pgtest.Connect(t, url) // the index is not valid before this snapshot ends
	if _, err := holder.Exec(pgtest.Soon(t), `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1`); err != nil {
		t.Fatal(err)
	}
	const isBuilding = `SELECT EXISTS (SELECT FROM pg_index WHERE indexrelid = to_regclass('` + pglayout.Index + `'))`
	for patience := 5 * time.Millisecond; !pgtest.Query[bool](t, url, isBuilding); patience += patience / 2 {
		brief, cancel := context.WithTimeout(pgtest.Soon(t), patience)
		err := MigrateUp(brief, url)
		if cancel(); err == nil || patience > pgtest.Patience {
			t.Fatalf("after %s: %v", patience, err)
		}
	}
	pgtest.Exec(t, url, `SELECT pg_terminate_backend(pid) FROM pg_stat_progress_create_index WHERE datname = current_database()`)
	if err := holder.Close(pgtest.Soon(t)); err != nil {
		t.Fatal(err)
	}

	s := mustOpen(t, url, Options{LossesEvery: time.Millisecond})
	lead(t, s, Stream{"2f6c", upkeepShard}, copytest.NewLog(2))
	mustMigrate(t, url) // beside that leader
	stop()
	writing.Wait()
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	pgtest.Eventually(t, "the leader knows", func() bool { return s.Conversion() == "" })
	copytest.RequireEqual(t, usersTable(t, url), model)
	requireListed(t, url)
	if n := pgtest.Query[int](t, url, `SELECT count(*) FROM pg_index WHERE indrelid = 'users'::regclass`); n != 2 || !layoutOf(t, url).Done() {
		t.Errorf("%d indexes, and the layout %+v", n, layoutOf(t, url))
	}
}

// Several converters reach the index at once, and its build takes longer than PostgreSQL's check for deadlocks.
func TestConvertersTakeTurnsAtTheIndex(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url := releasedDatabase(t, 19, "")
	holder := pgtest.Connect(t, url)
	if _, err := holder.Exec(pgtest.Soon(t), `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1`); err != nil {
		t.Fatal(err)
	}
	var converting sync.WaitGroup
	for range 3 {
		converting.Go(func() {
			if err := MigrateUp(pgtest.Soon(t), url); err != nil {
				t.Error(err)
			}
		})
	}
	pgtest.Eventually(t, "the build has waited", func() bool {
		return pgtest.Query[bool](t, url, `SELECT EXISTS (SELECT FROM pg_stat_activity
			WHERE datname = current_database() AND query LIKE 'CREATE INDEX%' AND query_start < now() - interval '2 s')`)
	})
	if state := layoutOf(t, url); !state.Old || state.Indexed {
		t.Errorf("during the build, the layout is %+v", state)
	}
	_ = holder.Close(pgtest.Soon(t))
	converting.Wait()
	if state := layoutOf(t, url); !state.Done() {
		t.Errorf("the layout is %+v", state)
	}
}

// Rows that were changed without the trigger are listed all the same, and then corrected.
func TestLostTriggerIsNoticed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const renew = `; UPDATE users SET expired_segment = now() + interval '50 days' WHERE id = 'u0';`
	for _, sql := range []string{
		`DROP FUNCTION headcount_expires_by CASCADE` + renew,
		`ALTER TABLE users DISABLE TRIGGER USER` + renew,
		`ALTER TABLE users DISABLE TRIGGER USER` + renew + `ALTER TABLE users ENABLE TRIGGER USER`,
	} {
		t.Run("", func(t *testing.T) {
			url := releasedDatabase(t, 19, "")
			mustMigrate(t, url)
			pgtest.Exec(t, url, sql)
			requireListed(t, url)
			mustMigrate(t, url)
			if requireListed(t, url); !layoutOf(t, url).Done() {
				t.Errorf("the layout is %+v", layoutOf(t, url))
			}
		})
	}
}

// The copy goes on in the old layout, and the leader says why.
func TestConversionThatFailsIsReported(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	role := pgtest.UniqueName("copier_")
	for name, c := range map[string]struct{ role, cause, says, remedy string }{
		"restricted role": {
			role, `CREATE ROLE ` + role + ` LOGIN PASSWORD 'secret'; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO ` + role,
			"must be owner", "",
		},
		"the user's column": {"", `ALTER TABLE users ADD expires_by text`, "already exists", `ALTER TABLE users RENAME expires_by TO mine`},
		"a constraint":      {"", `ALTER TABLE users ADD CONSTRAINT near CHECK (id <> 'far') NOT VALID`, "23514", `ALTER TABLE users DROP CONSTRAINT near`},
	} {
		t.Run(name, func(t *testing.T) {
			admin, outbox := releasedDatabase(t, 19, ""), copytest.NewLog(1)
			pgtest.Exec(t, admin, c.cause)
			nodes, err := url.Parse(admin)
			if err != nil {
				t.Fatal(err)
			}
			if c.role != "" {
				nodes.User = url.UserPassword(c.role, "secret")
			}
			s := mustOpen(t, nodes.String(), Options{LossesEvery: 10 * time.Millisecond, AckRows: 1})
			lead(t, s, Stream{"2f6c", upkeepShard}, outbox)
			pgtest.Eventually(t, "the reason shows", func() bool { return strings.Contains(s.Conversion(), c.says) })
			outbox.Append(put("u0", "s1", farOff))
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			requireListed(t, admin)

			pgtest.Exec(t, admin, c.remedy)
			mustMigrate(t, admin)
			pgtest.Eventually(t, "the report ends", func() bool { return s.Conversion() == "" })
			outbox.Append(put("u1", "s1", farOff))
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			requireListed(t, admin)
			if !s.schema.HasExpiresBy() || s.Status().Quarantined+s.Status().Errors > 0 {
				t.Errorf("the column is not written, or %+v", s.Status())
			}
		})
	}
}
