package systemtest

import (
	"context"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"headcount/client"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// The audience that must have nobody who has opted out, and the segment that a sync keeps equal to it.
const reachable, reachableNow = "news AND NOT optout", "reachable-now"

// shop is a cluster whose users give no option that they can do without, and what they were promised.
type shop struct {
	*harness.Cluster
	t        *testing.T
	database string
	urls     []string
	clients  []*client.Client // one for each node
	writers  []*client.Writer
	promises *promises

	// A writer tells the age of a record by its own clock, which does not jump with those of the nodes. So this is held for
	// reading from the last tag of a user to the erasure, and for writing while the clocks are moved.
	clocks sync.RWMutex
}

// Users are tagged, imported, opted out and erased, with defaults alone, while nodes are killed and the clocks move. No answer
// that succeeds contradicts an opt-out or an erasure that was acknowledged before the request. HEADCOUNT_TEST_SEED repeats a
// run's choices.
func TestDefaultsHandOutNobodyWhoLeft(t *testing.T) {
	program := harness.BuildWithClock(t)
	harness.ParallelHeavy(t)
	seed, err := strconv.ParseUint(os.Getenv("HEADCOUNT_TEST_SEED"), 10, 64)
	if err != nil {
		seed = rand.Uint64()
	}
	t.Log("seed", seed)
	s := openShop(t, program)
	stop := s.work(seed)
	defer stop()
	p, random := s.promises, rand.New(rand.NewPCG(seed, 0))
	p.awaitMore("at first")

	receiver, added := follow.StartRecorder(t, "news", reachableNow), p.now()
	s.Settings.More += receiver.Section
	s.WriteFile(s.Nodes)
	harness.WaitSaying(t, "webhook recorder: delivering", "status", "--url", s.urls[0])

	for _, shard := range random.Perm(2) {
		leader := s.LeaderOf(shard)
		s.Kill(leader)
		p.awaitMore("without " + leader.ID)
		s.Start(leader)
		s.WaitReady(s.Nodes...)
	}

	s.moveClocks(20 * time.Minute) // the nodes take it for an outage
	p.awaitMore("after an outage")
	p.await("so far", slowSuccesses, 2, nil)

	s.moveClocks(15 * 24 * time.Hour) // it outlasts the default lifetime, and puts the cluster's time in doubt
	before := p.tally()
	p.awaitMore("after two weeks")
	p.await("after two weeks", slowSuccesses, 1, before)

	stop()
	s.insist(t.Context(), func() bool { return s.sync(t.Context(), random) })
	harness.Eventually(t, time.Minute, "the receiver's members", func() error { return p.judgeEvents(receiver.Changes(), added) })
	t.Log(p.tally(), "and", len(receiver.Changes()), "events")
}

func openShop(t *testing.T, program string) *shop {
	s := &shop{t: t, database: postgres.NewDatabase(t), promises: newPromises(t)}
	s.Cluster = harness.NewCluster(t, 3, harness.Settings{PostgresURL: s.database, More: follow.Allowed})
	for _, n := range s.Nodes {
		s.GiveClock(n, program)
	}
	s.StartAll()
	s.WaitReady(s.Nodes...)
	s.urls = harness.Bases(s.Nodes)
	for i, url := range s.urls {
		s.clients = append(s.clients, s.dial(url))
		// A tag that is given up only leaves a user out, which breaks no promise.
		w, err := s.dial(url, s.urls[(i+1)%len(s.urls)]).NewWriter(client.WriterOptions{Failed: func(client.Change, error) {}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = w.Close(t.Context()) }) // the context has ended, so it does not wait
		s.writers = append(s.writers, w)
	}
	for _, title := range []string{"news", "optout", reachableNow} {
		follow.Watch(t, s.Nodes[0], title)
	}
	harness.WaitSaying(t, "saved", "saved", "put", "reachable", reachable, "--url", s.urls[0])
	return s
}

func (s *shop) dial(urls ...string) *client.Client {
	c, err := client.New(client.Options{}, urls...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}

// work starts all who write and read, and returns a function that ends them and waits.
func (s *shop) work(seed uint64) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var working sync.WaitGroup
	for i, worker := range []struct {
		step  func(context.Context, *rand.Rand)
		pause time.Duration // leaves the processors to the nodes
	}{
		{s.visit, 20 * time.Millisecond},
		{s.visit, 20 * time.Millisecond},
		{s.visit, 20 * time.Millisecond},
		{s.tagAgain, 10 * time.Millisecond},
		{s.importAll, 200 * time.Millisecond},
		{func(ctx context.Context, random *rand.Rand) { s.sync(ctx, random) }, 200 * time.Millisecond},
		{s.lookUpAll, 50 * time.Millisecond},
		{s.list, 50 * time.Millisecond},
		{s.exportAudience, 100 * time.Millisecond},
		{s.exportAudience, 100 * time.Millisecond},
		{s.exportTable, 100 * time.Millisecond},
	} {
		random := rand.New(rand.NewPCG(seed, uint64(i)+1))
		working.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(worker.pause) {
				worker.step(ctx, random)
			}
		})
	}
	return func() { cancel(); working.Wait() }
}

// moveClocks kills all nodes, and starts them with clocks that are ahead.
func (s *shop) moveClocks(ahead time.Duration) {
	s.clocks.Lock()
	defer s.clocks.Unlock()
	for _, w := range s.writers {
		_, _ = w.Flush(s.t.Context()) // either way, the writer no longer has its earlier records
	}
	s.Kill(s.Nodes...)
	for _, n := range s.Nodes {
		harness.SetClock(s.t, n, ahead)
	}
	s.StartAll()
}
