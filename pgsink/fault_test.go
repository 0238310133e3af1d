package pgsink

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/pglayout"
	"headcount/pg/pglocal"
	"headcount/pg/pglocal/pgproxy"
	"headcount/pg/resync"
	"headcount/pgsink/internal/writer"
)

// audit counts every change of a row: an effect that came twice shows, even where the
// rows in the end are the same.
const audit = `
CREATE TABLE audit (op text, id text);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO audit VALUES (TG_OP, coalesce(NEW.id, OLD.id));
    RETURN NULL;
END $$;
CREATE TRIGGER audit AFTER INSERT OR UPDATE OR DELETE ON users FOR EACH ROW EXECUTE FUNCTION audit()`

// TestConnectionCutAtCommit: the flush has an unknown outcome, and takes effect once.
func TestConnectionCutAtCommit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, harm := range map[string]*pgproxy.Harm{
		"before the commit":                    {},
		"after the commit":                     {Answered: true},
		"before the commit, with rows refused": {Mark: []byte("violates check")},
		"after the commit, with rows refused":  {Mark: []byte("violates check"), Answered: true},
	} {
		t.Run(name, func(t *testing.T) {
			direct := pgtest.NewDatabase(t)
			mustMigrate(t, direct)
			pgtest.Exec(t, direct, audit)
			pgtest.Exec(t, direct, `ALTER TABLE users ADD CHECK (id <> 'refused')`)
			refused := harm.Mark != nil
			if !refused {
				harm.Mark = []byte("cut-me")
			}
			p, through := newProxy(t, direct)
			p.Arm(harm)
			s, outbox := mustOpen(t, through, testOptions(t)), copytest.NewLog(1)
			lead(t, s, testStream, outbox)

			outbox.Append(put("cut-me", "s", 100))
			pgtest.Eventually(t, "the first flush is through", outbox.IsDrained)
			if !refused && p.Done() != 1 {
				t.Fatal("the connection was not cut")
			}
			// Delete and put: done twice, they leave the same row, and two more lines in the audit.
			batch := []fsm.Record{end("cut-me", "s"), put("cut-me", "s", 50)}
			want := memberships{{"cut-me", "s"}: 50}
			if refused {
				batch = append(batch, put("refused", "s", 1))
			}
			outbox.Append(batch...)
			pgtest.Eventually(t, "the second flush is through", outbox.IsDrained)
			if p.Done() != 1 {
				t.Fatal("the connection was not cut")
			}
			copytest.RequireEqual(t, usersTable(t, direct), want)
			if got := pgtest.Query[string](t, direct, `SELECT string_agg(op, ' ') FROM audit WHERE id = 'cut-me'`); got != "INSERT DELETE INSERT" {
				t.Errorf("PostgreSQL saw %q", got)
			}
			if refused {
				if rows := pgtest.Query[int64](t, direct, `SELECT count(*) FROM quarantine`); rows != 1 {
					t.Errorf("%d rows in quarantine, want 1", rows)
				}
			}
			if got := cursorOf(t, direct, testStream); got != outbox.Last {
				t.Errorf("cursor %d, want %d", got, outbox.Last)
			}
			if s.Status().Errors == 0 || s.Status().Streams[0].Gap != nil {
				t.Errorf("status: %+v", s.Status())
			}
		})
	}
}

// TestPostmasterKilled: kill -9 of PostgreSQL in the middle of the load, several times.
func TestPostmasterKilled(t *testing.T) {
	testenv.Slow(t)
	dir, err := pgtest.ReachableDir()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	own := pglocal.Options{Dir: filepath.Join(dir, "postgres")}
	server := mustStart(t, own)
	url := server.URL()
	own.Port = portOf(t, url)

	o := testOptions(t)
	o.FlushRowsMax = 100
	s, outbox := mustOpen(t, url, o), copytest.NewLog(9)
	lead(t, s, testStream, outbox)
	model, stopLoad := steadyLoad(outbox)
	defer stopLoad()
	kills := testenv.Rounds[uint64](t, 3, 1)
	for range kills {
		before := s.Status().Flushes
		pgtest.Eventually(t, "flushes are under way", func() bool { return s.Status().Flushes >= before+5 })
		server.Kill()
		pgtest.Eventually(t, "the outage is noticed", func() bool { return !s.Status().Reachable })
		server = mustStart(t, own)
	}
	stopLoad()
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url), model)
	status := s.Status()
	if !status.Reachable || status.Errors < kills || status.Streams[0].Gap != nil {
		t.Fatalf("status: %+v", status)
	}
}

// steadyLoad keeps the outbox from running empty until stop; then the model is complete.
func steadyLoad(outbox *copytest.Log) (model memberships, stop func()) {
	const entriesMax = 300
	model = memberships{}
	ctx, cancel := context.WithCancel(context.Background())
	var loading sync.WaitGroup
	loading.Go(func() {
		draw := rand.New(rand.NewPCG(9, 9))
		for ctx.Err() == nil {
			if outbox.Length() >= entriesMax {
				time.Sleep(time.Millisecond)
				continue
			}
			rows := copytest.RandomEntry(draw, 1+draw.IntN(20))
			model.Apply(rows)
			outbox.Append(rows...)
		}
	})
	return model, func() {
		cancel()
		loading.Wait()
	}
}

func mustStart(t *testing.T, o pglocal.Options) *pglocal.Server {
	t.Helper()
	server, err := pglocal.Start(pgtest.Soon(t), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	return server
}

func portOf(t *testing.T, url string) int {
	t.Helper()
	port, err := strconv.Atoi(mustParseURL(t, url).Port())
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// TestPostgresDownAtTheStart: Run waits, leaves when told to, and catches up later.
func TestPostgresDownAtTheStart(t *testing.T) {
	direct := pgtest.NewDatabase(t)
	through := mustParseURL(t, direct)
	target := through.Host
	p := mustListen(t, "127.0.0.1:0", target)
	p.Close()
	through.Host = p.Address()

	s, outbox := mustOpen(t, through.String(), testOptions(t)), copytest.NewLog(1)
	outbox.Append(put("u", "s", 5))
	stop := lead(t, s, testStream, outbox)
	pgtest.Eventually(t, "it has tried a few times", func() bool { return s.Status().Errors >= 3 })
	if status := s.Status(); status.Reachable || status.LastError == "" || !status.Streams[0].Copying || status.Streams[0].Failure != status.LastError {
		t.Fatalf("status: %+v", status)
	}
	if failure := s.Status().LastError; strings.ContainsAny(failure, "\n\t") {
		t.Errorf("more than a line: %q", failure)
	}
	requireMetrics(t, s, "headcount_postgres_reachable 0")
	stop()
	// Another node leads now, and knows how PostgreSQL is.
	if stream := s.Status().Streams[0]; stream.Copying || stream.Failure != "" {
		t.Errorf("after the leadership: %+v", stream)
	}
	requireMetrics(t, s, "headcount_postgres_reachable 1")

	lead(t, s, testStream, outbox)
	mustListen(t, through.Host, target)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	if stream := s.Status().Streams[0]; !stream.Copying || stream.Failure != "" {
		t.Errorf("with PostgreSQL back: %+v", stream)
	}
	copytest.RequireEqual(t, usersTable(t, direct), memberships{{"u", "s"}: 5})
}

// TestDatabaseSetBack: PostgreSQL is behind what was acknowledged.
func TestDatabaseSetBack(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
	stop := lead(t, s, testStream, outbox)
	outbox.Append(put("kept", "s", 1))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	backup := cursorOf(t, url, testStream)
	for i := range 5 {
		outbox.Append(put(fmt.Sprintf("lost-%d", i), "s", 1))
	}
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	stop()
	pgtest.Exec(t, url, `DELETE FROM users WHERE id LIKE 'lost%'`)
	pgtest.Exec(t, url, `UPDATE headcount_cursor SET index = $1`, int64(backup))

	acked := outbox.Acked()
	outbox.Append(put("later", "s", 2))
	lead(t, s, testStream, outbox)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url), memberships{{"kept", "s"}: 1, {"later", "s"}: 2})
	if gap := s.Status().Streams[0].Gap; gap == nil || *gap != (Gap{From: backup, To: acked}) {
		t.Fatalf("gap %+v, want %d to %d", gap, backup, acked)
	}
}

// TestGapIsToldOfWhateverBecomesOfItsCommit: the cursor is over the gap then, and nothing
// else knows of it. Set back to the same place again, PostgreSQL has a gap again.
func TestGapIsToldOfWhateverBecomesOfItsCommit(t *testing.T) {
	t.Parallel()
	direct := pgtest.NewDatabase(t)
	p, through := newProxy(t, direct)
	outbox := copytest.NewLog(1)
	before := mustOpen(t, direct, testOptions(t))
	stop := lead(t, before, testStream, outbox)
	outbox.Append(put("lost", "s", 1))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	stop()

	// Two bigints among the parameters of the fence: from where to where.
	mark := binary.BigEndian.AppendUint32(nil, 8)
	mark = binary.BigEndian.AppendUint64(mark, 0)
	mark = binary.BigEndian.AppendUint32(mark, 8)
	mark = binary.BigEndian.AppendUint64(mark, outbox.Last)
	p.Arm(&pgproxy.Harm{Mark: mark, Answered: true})
	o := testOptions(t)
	o.IdleCheck = 20 * time.Millisecond
	s := mustOpen(t, through, o)
	for gaps := uint64(1); gaps <= 2; gaps++ {
		pgtest.Exec(t, direct, `WITH gone AS (DELETE FROM users) UPDATE headcount_cursor SET index = 0`)
		if gaps == 1 {
			lead(t, s, testStream, outbox)
		}
		pgtest.Eventually(t, "the cursor is over the gap", func() bool { return cursorOf(t, direct, testStream) == outbox.Last })
		pgtest.Eventually(t, "the gap is told of", func() bool { return s.stats.gaps.Load() >= gaps })
		if got := s.stats.gaps.Load(); got != gaps {
			t.Errorf("%d gaps are counted, want %d", got, gaps)
		}
		if gap := s.Status().Streams[0].Gap; gap == nil || *gap != (Gap{From: 0, To: outbox.Last}) {
			t.Errorf("gap %+v, want 0 to %d", gap, outbox.Last)
		}
		pgtest.Eventually(t, "the sink goes on behind it", func() bool { return s.Status().Streams[0].Cursor == outbox.Last })
	}
	if p.Done() != 1 {
		t.Error("the connection was not cut")
	}
}

// TestDatabaseSetBackIsFilledAgain from what the outbox has kept: all that was lost, and
// deletions in their place; and where that does not reach back, the gap is what is missing.
func TestDatabaseSetBackIsFilledAgain(t *testing.T) {
	t.Parallel()
	for _, window := range []int{1000, 4, 0} {
		t.Run(fmt.Sprintf("%d entries kept", window), func(t *testing.T) {
			url := pgtest.NewDatabase(t)
			s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
			outbox.Window = window
			stop := lead(t, s, testStream, outbox)
			model := memberships{}
			write := func(rows ...fsm.Record) uint64 {
				model.Apply(rows)
				return outbox.Append(rows...)
			}
			write(put("kept", "s", 1), put("ended later", "s", 5))
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			backup := cursorOf(t, url, testStream)
			var indexes []uint64
			for i := range 8 {
				indexes = append(indexes, write(put(fmt.Sprintf("lost-%d", i), "s", 1)))
			}
			last := write(end("ended later", "s"))
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			stop()
			pgtest.Exec(t, url, `DELETE FROM users WHERE id LIKE 'lost%'`)
			pgtest.Exec(t, url, `INSERT INTO users (id, segment, expired_segment) VALUES ('ended later', 's', to_timestamp(5))`)
			pgtest.Exec(t, url, `UPDATE headcount_cursor SET index = $1`, int64(backup))

			write(put("later", "s", 2))
			lead(t, s, testStream, outbox)
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			pgtest.Eventually(t, "the cursor is at the end", func() bool { return cursorOf(t, url, testStream) == outbox.Last })
			status := s.Status().Streams[0]
			switch window {
			case 1000:
				copytest.RequireEqual(t, usersTable(t, url), model)
				if status.Gap != nil {
					t.Errorf("a gap %+v, although everything was kept", status.Gap)
				}
			case 4: // the deletion, and the last three of those that were lost
				for i := range 5 {
					delete(model, membership{fmt.Sprintf("lost-%d", i), "s"})
				}
				copytest.RequireEqual(t, usersTable(t, url), model)
				if status.Gap == nil || *status.Gap != (Gap{From: backup, To: indexes[4]}) {
					t.Errorf("gap %+v, want %d to %d", status.Gap, backup, indexes[4])
				}
			case 0:
				if status.Gap == nil || *status.Gap != (Gap{From: backup, To: last}) {
					t.Errorf("gap %+v, want %d to %d", status.Gap, backup, last)
				}
			}
		})
	}
}

// TestDatabaseSetBackWhileIdle: nobody writes, and what was lost is there again all the same.
func TestDatabaseSetBackWhileIdle(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	o := testOptions(t)
	o.IdleCheck = 20 * time.Millisecond
	s, outbox := mustOpen(t, url, o), copytest.NewLog(1)
	outbox.Window = 10
	lead(t, s, testStream, outbox)
	outbox.Append(put("lost", "s", 1))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	pgtest.Exec(t, url, `WITH gone AS (DELETE FROM users) UPDATE headcount_cursor SET index = 0`)
	pgtest.Eventually(t, "the row is there again", func() bool {
		return pgtest.Query[int64](t, url, `SELECT count(*) FROM users`) == 1
	})
	if gap := s.Status().Streams[0].Gap; gap != nil {
		t.Errorf("gap %+v", gap)
	}
}

// TestDatabaseReplacedUnderWay: tables and cursor vanish while the leader flushes.
func TestDatabaseReplacedUnderWay(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
	lead(t, s, testStream, outbox)
	outbox.Append(put("lost", "s", 1))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	acked := outbox.Acked()
	if err := MigrateDown(pgtest.Soon(t), url, 1000, true); err != nil {
		t.Fatal(err)
	}
	outbox.Append(put("later", "s", 2))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url), memberships{{"later", "s"}: 2})
	if gap := s.Status().Streams[0].Gap; gap == nil || *gap != (Gap{From: 0, To: acked}) {
		t.Fatalf("gap %+v, want 0 to %d", gap, acked)
	}

	another, mark := mustOpen(t, url, testOptions(t)).Database(), resync.Mark{Incarnation: "a successor"}
	for round, want := range []int64{1, 1, 0} {
		flaws, err := another.Flaws(pgtest.Soon(t), mark)
		if err != nil || flaws.Gaps != want {
			t.Fatalf("another process finds %+v (%v) in round %d, want %d gaps", flaws, err, round, want)
		}
		if round == 0 { // a further gap, which must stay
			pgtest.Exec(t, url, pglayout.SQLNoteGap, testStream.Incarnation, int32(testStream.Shard), int64(acked))
		}
		if err := another.ForgetGaps(pgtest.Soon(t), flaws.GapNotes); err != nil {
			t.Fatal(err)
		}
	}
	if cursor := cursorOf(t, url, testStream); cursor != outbox.Last {
		t.Errorf("the cursor is at %d, want %d", cursor, outbox.Last)
	}
}

// TestCursorAhead: PostgreSQL committed what the last leader could not acknowledge.
func TestCursorAhead(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	outbox := copytest.NewLog(1)
	first := mustOpen(t, url, testOptions(t))
	outbox.AckHook = func(_ context.Context, index uint64) error {
		if index > 0 { // but for the first, of nothing
			return context.DeadlineExceeded
		}
		return nil
	}
	stop := lead(t, first, testStream, outbox)
	outbox.Append(put("u", "s", 1), end("u", "r"))
	pgtest.Eventually(t, "the flush is through", func() bool { return first.Status().Flushes == 1 })
	stop()
	if outbox.Acked() != 0 {
		t.Fatal("acknowledged after all")
	}

	outbox.AckHook = nil
	second := mustOpen(t, url, testOptions(t))
	lead(t, second, testStream, outbox)
	pgtest.Eventually(t, "the cursor is acknowledged", outbox.IsDrained)
	if status := second.Status(); status.Flushes != 0 || status.Streams[0].Gap != nil || !status.Reachable {
		t.Fatalf("status: %+v", status)
	}
}

// setBack is a log as older disks have it, until a leader on it acknowledges something.
type setBack struct {
	*copytest.Log
	disk uint64
}

func (s setBack) Reach(ctx context.Context) (uint64, error) {
	s.Lock()
	acks := s.Acks
	s.Unlock()
	if acks == 0 {
		return s.disk, nil
	}
	return s.Log.Reach(ctx)
}

// TestClusterSetBack: PostgreSQL has entries of which the shard's log knows nothing. What the
// log has in their place goes there, and what PostgreSQL alone has stays.
func TestClusterSetBack(t *testing.T) {
	t.Parallel()
	for name, newer := range map[string]int{"behind the cursor": 0, "that has grown beyond the cursor": 20} {
		t.Run("a log "+name, func(t *testing.T) {
			url := pgtest.NewDatabase(t)
			s, before := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
			stop := lead(t, s, testStream, before)
			history := [][]fsm.Record{
				{put("kept", "s", 1)},
				{end("of the future", "s")}, // and put again, in the future
				{put("ended in the future", "s", 5)},
			}
			for _, rows := range history {
				before.Append(rows...)
			}
			pgtest.Eventually(t, "the outbox drained", before.IsDrained)
			disk := cursorOf(t, url, testStream)
			before.Append(put("of the future", "s", 3), end("ended in the future", "s"))
			before.Append(put("of the future", "r", 3))
			pgtest.Eventually(t, "the outbox drained", before.IsDrained)
			stop()

			future := cursorOf(t, url, testStream)
			after := copytest.NewLog(1) // the same log again, as far as the disks have it
			after.Window = len(history)
			for _, rows := range history {
				after.Append(rows...)
			}
			after.Trim(disk)
			if after.Last != disk || after.Dropped() != 0 {
				t.Fatalf("the log on the disks goes from %d to %d, want 0 to %d", after.Dropped(), after.Last, disk)
			}
			want := memberships{{"kept", "s"}: 1, {"of the future", "s"}: 3, {"of the future", "r"}: 3}
			write := func(id string) {
				want[membership{id, "s"}] = 4
				after.Append(put(id, "s", 4))
			}
			for i := range newer {
				write(fmt.Sprintf("in its place %d", i))
			}
			lead(t, s, testStream, setBack{after, disk})
			write("afterwards")
			pgtest.Eventually(t, "the outbox drained", after.IsDrained)
			pgtest.Eventually(t, "the cursor is at the end", func() bool { return cursorOf(t, url, testStream) == after.Last })
			copytest.RequireEqual(t, usersTable(t, url), want)
			status := s.Status().Streams[0]
			if status.Ahead == nil || *status.Ahead != (Gap{From: disk, To: future}) || status.Gap != nil {
				t.Errorf("status %+v, want ahead from %d to %d", status, disk, future)
			}
			if got := s.stats.setBacks.Load(); got != 1 {
				t.Errorf("counted %d times, want once", got)
			}
		})
	}
}

// TestALateFlushIsOurs: its COMMIT came after a shorter flush was tried in its place.
func TestALateFlushIsOurs(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	s := mustOpen(t, url, testOptions(t))
	outbox := copytest.NewLog(1)
	for i := range 8 {
		outbox.Append(put(fmt.Sprint(i), "s", 1))
	}
	r := s.newRun(testStream, outbox, nil)
	if err := r.recoverCursor(pgtest.Soon(t)); err != nil {
		t.Fatal(err)
	}
	flush := func(ctx context.Context, to uint64) error {
		return r.writer.Write(ctx, writer.Flush{To: writer.After(to)})
	}
	cut, cancel := context.WithCancel(t.Context())
	cancel()
	if err := flush(cut, outbox.Last); err == nil {
		t.Fatal("a flush is done that was cut off")
	}
	pgtest.Exec(t, url, `UPDATE headcount_cursor SET index = $1`, int64(outbox.Last)) // the late COMMIT
	if err := flush(pgtest.Soon(t), outbox.Last-1); !errors.Is(err, writer.ErrFenced) {
		t.Fatalf("%v, want that it is fenced", err)
	}
	err := r.recoverCursor(pgtest.Soon(t))
	if cursor := r.writer.Cursor.Position().At; err != nil || cursor.Index() != outbox.Last || r.recovery.tookBack {
		t.Errorf("settled at %d, %v, taken back %v; want at %d, where our own late flush has put it", cursor, err, r.recovery.tookBack, outbox.Last)
	}
}

// TestTheCursorIsTakenBackOnce: what moves it again is another cluster, whose rows would
// otherwise be overwritten for ever.
func TestTheCursorIsTakenBackOnce(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	o := testOptions(t)
	o.IdleCheck = 20 * time.Millisecond
	s, outbox := mustOpen(t, url, o), copytest.NewLog(1)
	mustMigrate(t, url)
	lead(t, s, testStream, outbox)
	outbox.Append(put("u", "s", 1))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	const elsewhere = 1000
	pgtest.Exec(t, url, `UPDATE headcount_cursor SET index = $1`, int64(elsewhere))
	pgtest.Eventually(t, "it is taken back", func() bool { return cursorOf(t, url, testStream) == outbox.Last })
	pgtest.Exec(t, url, `UPDATE headcount_cursor SET index = $1`, int64(elsewhere))
	outbox.Append(put("v", "s", 1))
	pgtest.Eventually(t, "it is said why it is not", func() bool { return s.Status().LastError == errSetBackAgain.Error() })
	for outbox.Append(put("v", "s", 1)) <= elsewhere {
	}
	failures := s.Status().Errors
	pgtest.Eventually(t, "it has tried again", func() bool { return s.Status().Errors >= failures+3 })
	if got := cursorOf(t, url, testStream); got != elsewhere {
		t.Errorf("the cursor is at %d, want %d", got, elsewhere)
	}
	// The other one has taken it back, and is gone: a flush that we do not hear of is ours again.
	pgtest.Exec(t, url, `UPDATE headcount_cursor SET index = $1`, int64(outbox.Acked()))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	// The cursor moves only once the log has that entry. The row's lock keeps the copy from flushing the entry first.
	err := pgx.BeginFunc(t.Context(), pgtest.Connect(t, url), func(tx pgx.Tx) error {
		_, err := tx.Exec(t.Context(), `UPDATE headcount_cursor SET index = index + 1`)
		outbox.Append(put("w", "s", 1), put("x", "s", 1))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
}

// TestDeposedLeaderLeavesTheCursor where its successor has put it: it cannot tell that it is
// ahead of the log.
func TestDeposedLeaderLeavesTheCursor(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
	stop := lead(t, s, testStream, outbox)
	outbox.Append(put("u", "s", 1))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	stop()
	pgtest.Exec(t, url, `UPDATE headcount_cursor SET index = 1000`)
	failures := s.Status().Errors
	lead(t, s, testStream, deposed{outbox})
	pgtest.Eventually(t, "it has tried", func() bool { return s.Status().Errors >= failures+3 })
	if got := cursorOf(t, url, testStream); got != 1000 {
		t.Errorf("the cursor is at %d, want 1000", got)
	}
	if ahead := s.Status().Streams[0].Ahead; ahead != nil {
		t.Errorf("ahead %+v", ahead)
	}
}

// deposed is the outbox of a leader that no longer is.
type deposed struct{ *copytest.Log }

func (deposed) Reach(context.Context) (uint64, error) { return 0, errors.New("not the leader") }
