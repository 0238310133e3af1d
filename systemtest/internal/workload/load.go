//go:build linux

package workload

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// acknowledgeMax bounds how long an operation is repeated: longer than any fault
// of these tests lasts.
const acknowledgeMax = 60 * time.Second

// Options bound a load.
type Options struct {
	Writers       int   // goroutines
	Writes        int   // acknowledged writes after which the load idles along
	PerSecond     int   // writes a second over all writers, until then
	Steady        bool  // it keeps that rate until it is finished
	BucketSeconds int64 // the cluster's bucket width
	Seed          uint64

	AcknowledgeMax time.Duration // for loads with many faults; 0: the constant
}

// Usual takes about 20 s on an idle two-core machine, so that faults of some
// seconds fall inside it. With fewer writes than the default, it ends sooner.
func Usual(t testing.TB) Options {
	return Options{
		Writers: 16, Writes: writesPerLoad(t), PerSecond: 2500,
		BucketSeconds: 60, Seed: uint64(time.Now().UnixNano()),
	}
}

// Stretched is [Usual] at the rate that takes 20 s, whatever the number of writes.
func Stretched(t testing.TB) Options {
	options := Usual(t)
	options.PerSecond = options.Writes / 20
	return options
}

// Light runs beside changes of membership.
func Light(t testing.TB) Options {
	options := Usual(t)
	options.Writers, options.Writes, options.PerSecond = 6, 4000, 500
	return options
}

// Background keeps a low rate until it is finished. It is for long tests: a load that a busy machine cannot carry
// takes the processors from the test, which then lasts longer, and so does the load.
func Background(t testing.TB) Options {
	options := Light(t)
	options.Writes, options.PerSecond, options.Steady = 1000, 100, true
	return options
}

// Load is mixed writes over several nodes, from start to finish.
type Load struct {
	t       testing.TB
	nodes   []string // base URLs
	options Options

	acked   atomic.Int64
	Stalled func() time.Duration
	cancel  context.CancelFunc // on failure: ends the operations in flight
	closing chan struct{}      // closed by finish: no further operation
	writers []*writer
	running sync.WaitGroup

	// Held shared by each client while an operation of its is under way, so whoever holds it
	// sees a model that nothing changes.
	calm sync.RWMutex

	mu struct {
		sync.Mutex
		err error // the first broken promise
	}
}

// Start starts the writers. The caller must call finish.
func Start(t testing.TB, nodes []string, options Options) *Load {
	t.Helper()
	t.Logf("load: %d writes, seed %d", options.Writes, options.Seed)
	ctx, cancel := context.WithCancel(context.Background())
	l := &Load{t: t, nodes: nodes, options: options, Stalled: WatchStalls(t), cancel: cancel, closing: make(chan struct{})}
	for i := range options.Writers {
		w := newWriter(l, i)
		l.writers = append(l.writers, w)
		l.running.Go(func() { l.run(ctx, w) })
	}
	t.Cleanup(func() { cancel(); l.running.Wait() })
	return l
}

// run paces one writer.
func (l *Load) run(ctx context.Context, w *writer) {
	perWrite := time.Second * time.Duration(l.options.Writers) / time.Duration(l.options.PerSecond)
	due := time.Now()
	for {
		select {
		case <-l.closing:
			return
		case <-ctx.Done():
			return
		case <-time.After(time.Until(due)):
		}
		op := w.next()
		l.calm.RLock()
		err := w.perform(ctx, op)
		l.calm.RUnlock()
		if err != nil {
			l.fail(fmt.Errorf("writer %d: %w", w.number, err))
			return
		}
		writes := max(len(op.writes), len(op.deletes))
		due = due.Add(time.Duration(writes) * perWrite)
		if l.acked.Add(int64(writes)) >= int64(l.options.Writes) && !l.options.Steady {
			due = time.Now().Add(time.Duration(writes) * 10 * perWrite)
		}
	}
}

func (l *Load) fail(err error) {
	l.mu.Lock()
	if l.mu.err == nil {
		l.mu.err = err
	}
	l.mu.Unlock()
	l.cancel()
}

// Failure returns the first broken promise that a writer has met, or nil.
func (l *Load) Failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.err
}

// Acknowledged returns how many writes are acknowledged so far.
func (l *Load) Acknowledged() int64 { return l.acked.Load() }

// Pause waits for the operations under way, and holds all clients until [Load.Resume]. Meanwhile the model is exact.
func (l *Load) Pause() { l.calm.Lock() }

// Resume lets the clients go on after [Load.Pause].
func (l *Load) Resume() { l.calm.Unlock() }

// Percent returns a percentage of the writes of the whole load.
func (l *Load) Percent(percent int) int64 { return int64(l.options.Writes) * int64(percent) / 100 }

// Reach waits until n writes are acknowledged.
func (l *Load) Reach(n int64) {
	l.t.Helper()
	harness.Eventually(l.t, 5*time.Minute, fmt.Sprintf("the load reaching %d acknowledged writes", n), func() error {
		if err := l.Failure(); err != nil {
			l.t.Fatal(err)
		}
		if acked := l.acked.Load(); acked < n {
			return fmt.Errorf("%d are acknowledged", acked)
		}
		return nil
	})
}

// Result is what a load left to compare the cluster with.
type Result struct {
	Model      Model
	waited     time.Duration // the longest time that one operation took to be acknowledged
	Stalled    time.Duration // the longest time that the machine let nobody run
	Unknowns   int           // attempts whose outcome stayed unknown
	Repeats    int           // attempts that were not applied
	Mismatches int           // operations whose status was certain, and another was answered
	FirstOdd   string        // the first of these
}

// Model is what all writers have had acknowledged. The caller has paused or ended the load.
func (l *Load) Model() Model {
	all := Model{}
	for _, w := range l.writers {
		maps.Copy(all, w.model) // writers share no user
	}
	return all
}

// Finish waits until the load has reached its number of writes, and until every
// operation in flight is acknowledged.
func (l *Load) Finish() Result {
	l.t.Helper()
	l.Reach(int64(l.options.Writes))
	close(l.closing)
	l.running.Wait()
	if err := l.Failure(); err != nil {
		l.t.Fatal(err)
	}
	result := Result{Model: l.Model(), Stalled: l.Stalled()}
	for _, w := range l.writers {
		result.waited = max(result.waited, w.waited)
		result.Unknowns += w.unknowns
		result.Repeats += w.repeats
		result.Mismatches += w.mismatch
		if result.FirstOdd == "" {
			result.FirstOdd = w.firstOdd
		}
	}
	l.t.Logf("load: %d writes acknowledged, %d memberships; the slowest took %v (the machine stood still for %v); %d attempts of unknown outcome, %d not applied, %d odd statuses",
		l.acked.Load(), len(result.Model), result.waited.Round(time.Millisecond), result.Stalled.Round(time.Millisecond), result.Unknowns, result.Repeats, result.Mismatches)
	if result.Mismatches > 0 {
		l.t.Logf("load: the first odd status: %s", result.FirstOdd)
	}
	return result
}

// MustNotWait fails the test when an acknowledgement took longer than the limit. It is not for the quick tests.
func (r Result) MustNotWait(t testing.TB, limit time.Duration) {
	t.Helper()
	if limit := harness.Scaled(limit) + r.Stalled; r.waited > limit {
		t.Errorf("a write waited %v for its acknowledgement, want at most %v", r.waited, limit)
	}
}

// VerifyNow compares the nodes with what the load has written so far.
func (l *Load) VerifyNow(nodes []*harness.Node, databaseURL string) {
	l.t.Helper()
	l.calm.Lock()
	defer l.calm.Unlock()
	if err := l.Failure(); err != nil {
		l.t.Fatal(err)
	}
	Verify(l.t, nodes, l.Model(), l.options.BucketSeconds, databaseURL)
}

// writesPerLoad is how many acknowledged writes a load with a fault must reach.
func writesPerLoad(t testing.TB) int {
	const name = "HEADCOUNT_SYSTEMTEST_WRITES"
	given := os.Getenv(name)
	switch {
	case given == "" && testing.Short():
		return 8000
	case given == "":
		return 50_000
	}
	writes, err := strconv.Atoi(given)
	if err != nil || writes < 1000 {
		t.Fatalf("%s=%q: want a number from 1000 up", name, given)
	}
	return writes
}
