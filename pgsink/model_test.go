package pgsink

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/pglayout"
)

// TestModel: random entries flow while leaders come, go and overlap. At any time an
// acknowledgement is covered by PostgreSQL's cursor; in the end the rows are the model's.
func TestModel(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= testenv.Rounds[uint64](t, 4, 1); seed++ {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			t.Parallel()
			url := pgtest.NewDatabase(t)
			runModel(t, seed, url, url)
		})
	}
}

// runModel has the Sinks write to sinkURL, and looks at the same database at url.
func runModel(t *testing.T, seed uint64, url, sinkURL string) {
	outbox, model, suppressed := copytest.NewLog(seed), memberships{}, suppressions{}
	outbox.AckHook = ackedAtMostCursor(t, url, testStream)
	mustMigrate(t, url)
	overtakes := seed != 4
	if !overtakes {
		forbidLargeLists(t, url)
	}
	pgtest.Exec(t, url, modelFaults)
	defer pgtest.Exec(t, url, `DROP FUNCTION fail CASCADE`)
	// A whole segment takes one transaction, and several.
	nodes := []*Sink{mustOpen(t, sinkURL, modelOptions(t, 40)), mustOpen(t, sinkURL, modelOptions(t, 3))}

	draw := rand.New(rand.NewPCG(seed, 7))
	stopLeaders := compete(t, nodes, outbox, seed, 0)
	defer func() { stopLeaders() }()
	for round := 0; modelGoesOn(t, round, testenv.Rounds(t, 200, 100), overtakes, nodes); round++ {
		rows, drainFirst := modelEntry(draw, round, func() int64 { return []int64{copytest.Epoch, farOff}[draw.IntN(2)] + draw.Int64N(1000) })
		if drainFirst {
			outbox.Drain(t)
		}
		// A leader that has met a failure avoids some routes for a while, so new leaders get the renewals, as a backlog.
		if round%50 == firstRenewal {
			stopLeaders()
		}
		if round%50 == 49 { // later changes of whole segments would hide a wrong row
			copytest.RequireEqual(t, usersTable(t, url), model)
		}
		model.Apply(rows)
		suppressed.Apply(rows)
		outbox.Append(rows...)
		if round%50 == lastRenewal {
			stopLeaders = compete(t, nodes, outbox, seed, round)
		}
		if draw.IntN(8) == 0 {
			time.Sleep(time.Duration(draw.IntN(10)) * time.Millisecond) // so that leaders catch up now and then
		}
	}
	outbox.Drain(t)
	stopLeaders()

	copytest.RequireEqual(t, usersTable(t, url), model)
	requireSuppressions(t, nodes[0], suppressed)
	if got := cursorOf(t, url, testStream); got != outbox.Last {
		t.Fatalf("cursor %d, want %d", got, outbox.Last)
	}
	var fenced, gaps uint64
	for _, node := range nodes {
		status := node.Status()
		fenced += status.Fenced
		if status.Streams[0].Gap != nil {
			gaps++
		}
	}
	if fenced == 0 {
		t.Error("no leader was ever fenced: the test did not test that")
	}
	if gaps > 0 {
		t.Error("a gap was reported although PostgreSQL was never set back")
	}
}

// compete has every node come and go as the leader. stop waits for their end, and may be called again.
func compete(t *testing.T, nodes []*Sink, ob Outbox, seed uint64, round int) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var leaders sync.WaitGroup
	for i, node := range nodes {
		draw := rand.New(rand.NewPCG(seed, uint64(round*len(nodes)+i)))
		leaders.Go(func() { comeAndGo(ctx, t, node, ob, draw) })
	}
	return func() {
		cancel()
		leaders.Wait()
	}
}

// comeAndGo leads again and again, mostly for a moment, sometimes long enough to get far. The terms
// grow with time, up to twentyfold, because on a busy machine a short one ends before it has a connection.
func comeAndGo(ctx context.Context, t *testing.T, s *Sink, ob Outbox, draw *rand.Rand) {
	for began := time.Now(); ctx.Err() == nil; {
		length := time.Duration(5+draw.IntN(80)) * min(time.Millisecond+time.Since(began)/2000, 20*time.Millisecond)
		if draw.IntN(4) == 0 {
			length *= 8
		}
		term, cancel := context.WithTimeout(ctx, length)
		if err := s.Run(term, testStream, ob); err != nil {
			t.Errorf("Run: %v", err)
		}
		cancel()
	}
}

// ackedAtMostCursor asks PostgreSQL at each acknowledgement whether it is true.
func ackedAtMostCursor(t *testing.T, url string, st Stream) func(context.Context, uint64) error {
	t.Helper()
	pool, err := pgxpool.New(pgtest.Soon(t), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return func(ctx context.Context, index uint64) error {
		var cursor int64
		err := pool.QueryRow(ctx, `SELECT index FROM headcount_cursor WHERE incarnation = $1 AND shard = $2`,
			st.Incarnation, int32(st.Shard)).Scan(&cursor)
		if err == nil && pglayout.Cursor(cursor).Index() < index {
			t.Errorf("acknowledged %d, PostgreSQL is at %d", index, cursor)
		}
		return err
	}
}

func TestStreamsDoNotMeet(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	o := testOptions(t)
	o.Shards = 4
	s := mustOpen(t, url, o)
	model, outboxes := memberships{}, make([]*copytest.Log, o.Shards)
	for shard := range outboxes {
		outbox := copytest.NewLog(uint64(shard))
		outboxes[shard] = outbox
		for i := range 200 {
			row := put(fmt.Sprintf("user-%d-%d", shard, i%50), "s", int64(i))
			model.Apply([]fsm.Record{row})
			outbox.Append(row)
		}
		lead(t, s, Stream{"2f6c", uint32(shard)}, outbox)
	}
	for _, outbox := range outboxes {
		pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	}
	copytest.RequireEqual(t, usersTable(t, url), model)
	status := s.Status()
	if len(status.Streams) != o.Shards || status.RowsFlushed != 800 {
		t.Fatalf("status: %+v", status)
	}
	for shard, stream := range status.Streams {
		if want := outboxes[shard].Last; stream.Shard != uint32(shard) || stream.Cursor != want {
			t.Errorf("%+v, want shard %d at %d", stream, shard, want)
		}
	}
}
