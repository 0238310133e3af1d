package write

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headcount/fsm"
	"headcount/node/internal/fault"
)

var nextWeek = time.Now().Add(7 * 24 * time.Hour)

func put(id, segment string, expiry time.Time) fsm.Record {
	return fsm.Record{Op: fsm.OpPut, ID: []byte(id), Segment: []byte(segment), Expiry: expiry.Unix()}
}

// attempts is a route whose leader never changes, and whose shard never splits.
type attempts func(context.Context, fsm.Batch) (Delivery, error)

func (attempts) Leader() (string, context.Context)              { return "leader", context.Background() }
func (attempts) Requeue(context.Context, []fsm.Record) []Ticket { panic("nobody has moved") }

func (f attempts) Attempt(ctx context.Context, _ string, b fsm.Batch, _ Portion) (Delivery, error) {
	return f(ctx, b)
}

func testBatcher(timeout time.Duration, route Route) *Batcher {
	return NewBatcher(BatcherOptions{Route: route, Rounds: new(ByLane[Rounds]), Shards: func() int { return 1 }, Timeout: timeout, BytesMax: 1 << 20})
}

// startBatcher runs a batcher whose senders' attempts are the test's.
func startBatcher(t *testing.T, timeout time.Duration, attempt attempts) *Batcher {
	q := testBatcher(timeout, attempt)
	var running sync.WaitGroup
	running.Go(func() { q.Run(t.Context(), "n1", 1) })
	t.Cleanup(running.Wait)
	return q
}

func write(t *testing.T, q *Batcher, id string) error {
	t.Helper()
	place, err := q.Add(Small, put(id, "s", nextWeek), nil, false)
	if err != nil {
		return err
	}
	select {
	case <-place.batch.done:
		return place.batch.err
	case <-time.After(time.Minute):
		t.Fatal("a batch was never settled")
		return nil
	}
}

func applied(b fsm.Batch) (Delivery, error) {
	return Delivery{Index: 1, Statuses: make([]fsm.Status, b.Count)}, nil
}

func (q *Batcher) queued() (counts []int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, b := range q.mu.queues[Small].waiting {
		counts = append(counts, b.count)
	}
	return counts
}

func TestWhatArrivesWhileABatchIsOnItsWaySharesTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sending := make(chan int, 2) // sizes; room for all that are expected
		release := make(chan struct{})
		q := startBatcher(t, time.Minute, func(_ context.Context, b fsm.Batch) (Delivery, error) {
			sending <- b.Count
			<-release
			return applied(b)
		})
		var writers sync.WaitGroup
		writers.Go(func() { _ = write(t, q, "early") })
		if n := <-sending; n != 1 {
			t.Errorf("an idle sender took %d records", n)
		}
		for i := range 50 {
			writers.Go(func() { _ = write(t, q, fmt.Sprint(i)) })
		}
		if synctest.Wait(); !slices.Equal(q.queued(), []int{50}) {
			t.Errorf("batches of %v wait", q.queued())
		}
		close(release)
		writers.Wait()
		if n := <-sending; n != 50 {
			t.Errorf("the next batch had %d records", n)
		}
	})
}

func TestAFullBatchDoesNotWaitForTheOneBefore(t *testing.T) {
	sending := make(chan int, 2) // sizes; room for all that are expected
	release := make(chan struct{})
	q := startBatcher(t, time.Minute, func(_ context.Context, b fsm.Batch) (Delivery, error) {
		sending <- b.Count
		<-release
		return applied(b)
	})
	defer close(release)
	if _, err := q.Add(Small, put("early", "s", nextWeek), nil, false); err != nil {
		t.Fatal(err)
	}
	<-sending
	// It leaves once it is full, which may be before this goroutine sees two batches.
	late := time.Now().Add(10 * time.Second)
	for i := 0; ; i++ {
		select {
		case n := <-sending:
			if n < 1000 {
				t.Fatalf("a batch that was not full has left: %d records", n)
			}
			return
		default:
		}
		if time.Now().After(late) {
			t.Fatal("a full batch waits for the one before it")
		}
		if _, err := q.Add(Small, put(fmt.Sprint(i), "s", nextWeek), nil, false); err != nil {
			time.Sleep(time.Millisecond) // the queue is full: the sender has not come to it yet
		}
	}
}

// Writers who were just answered and write again go together with those who waited.
func TestAnsweredWritersAreWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sizes []int
		q := startBatcher(t, time.Minute, func(_ context.Context, b fsm.Batch) (Delivery, error) {
			sizes = append(sizes, b.Count)   // one batch at a time
			time.Sleep(8 * time.Millisecond) // the commit
			return applied(b)
		})
		var writers sync.WaitGroup
		for i := range 20 {
			writers.Go(func() {
				for range 10 {
					_ = write(t, q, fmt.Sprint(i))
				}
			})
		}
		writers.Wait()
		if len(sizes) > 15 { // without waiting, two groups would take turns: 20 batches
			t.Errorf("200 writes of 20 writers took batches of %v", sizes)
		}
	})
}

// Whatever was expected, what is there leaves in the end.
func TestNobodyWaitsForThoseWhoDoNotCome(t *testing.T) {
	q := startBatcher(t, time.Minute, func(_ context.Context, b fsm.Batch) (Delivery, error) { return applied(b) })
	began := time.Now()
	q.Rounds = new(ByLane[Rounds])
	q.Rounds[Small].mu.delay.start(1000, time.Minute, 1)
	for range 3 {
		if err := write(t, q, "u"); err != nil {
			t.Fatal(err)
		}
	}
	if took := time.Since(began); took < fillDelayMax/2 {
		t.Errorf("nobody was waited for: %v", took)
	}
}

func TestARepeatedBatchKeepsItsSequence(t *testing.T) {
	var sent []string // one write at a time, so one sender at a time
	q := startBatcher(t, time.Minute, func(_ context.Context, b fsm.Batch) (Delivery, error) {
		sent = append(sent, fmt.Sprint(b.Origin, " ", b.Epoch, " ", b.Sequence))
		if len(sent) < 4 {
			return Delivery{}, errors.New("reply lost")
		}
		return applied(b)
	})
	for _, id := range []string{"a", "b"} {
		if err := write(t, q, id); err != nil {
			t.Fatal(err)
		}
	}
	if len(sent) != 5 || sent[0] != sent[1] || sent[0] != sent[2] || sent[0] != sent[3] || sent[0] == sent[4] {
		t.Errorf("sent as %q", sent)
	}
}

func TestAFailedBatchSaysWhetherItMayHaveBeenApplied(t *testing.T) {
	for _, c := range []struct {
		name     string
		attempts []error // the last one repeats
		open     bool
	}{
		{"never proposed", []error{notProposed("no leader")}, false},
		{"one reply lost, then never proposed", []error{errors.New("reply lost"), notProposed("no leader")}, true},
		{"outbox full", []error{OutboxFull()}, false},
		{"one reply lost, then outbox full", []error{errors.New("reply lost"), OutboxFull()}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := 0
				q := startBatcher(t, 500*time.Millisecond, func(context.Context, fsm.Batch) (Delivery, error) {
					err := c.attempts[min(n, len(c.attempts)-1)]
					n++
					return Delivery{}, err
				})
				err := write(t, q, "u")
				var open *fault.Unknown
				var not *fault.NotApplied
				if errors.As(err, &open) != c.open || errors.As(err, &not) == c.open {
					t.Errorf("%T: %v", err, err)
				}
				if c.open && !strings.Contains(err.Error(), "reply lost") {
					t.Errorf("%v, which is not why the outcome is open", err)
				}
			})
		})
	}
}

func TestAFullQueueRefusesAtOnce(t *testing.T) {
	release := make(chan struct{})
	q := startBatcher(t, time.Minute, func(_ context.Context, b fsm.Batch) (Delivery, error) {
		<-release
		return applied(b)
	})
	defer close(release)
	for i := 0; ; i++ {
		_, err := q.Add(Small, put(fmt.Sprint(i), "s", nextWeek), nil, false)
		if _, ok := errors.AsType[*fault.NotApplied](err); ok {
			if q.QueuedBytes() > q.BytesMax {
				t.Errorf("%d bytes wait, more than %d", q.QueuedBytes(), q.BytesMax)
			}
			return
		}
		if i > 1<<20 {
			t.Fatal("it never was full")
		}
	}
}

func TestEachWriteIsToldWhatBecameOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writes = 3 * callbacksPerGoroutine / 2
		release := make(chan struct{})
		q := startBatcher(t, time.Minute, func(_ context.Context, b fsm.Batch) (Delivery, error) {
			<-release
			d := Delivery{Index: 7}
			for i := range b.Count {
				d.Statuses = append(d.Statuses, fsm.Status(i)%fsm.Moved)
			}
			return d, nil
		})
		type answer struct {
			write  int
			status fsm.Status
			at     ShardIndex
			err    error
		}
		answers := make(chan answer, 2*writes) // more than should come
		submit := func(write int) {
			if _, err := q.Add(Small, put(fmt.Sprint(write), "s", nextWeek), func(status fsm.Status, at ShardIndex, err error) {
				answers <- answer{write, status, at, err}
			}, false); err != nil {
				t.Error(err)
			}
		}
		submit(0)
		synctest.Wait() // the first is on its way
		for i := range writes {
			submit(i)
		}
		close(release)
		told := map[answer]int{}
		for range writes + 1 {
			told[<-answers]++
		}
		for i := range writes {
			want := 1
			if i == 0 {
				want = 2 // also the one that went ahead
			}
			if n := told[answer{i, fsm.Status(i) % fsm.Moved, ShardIndex{Index: 7}, nil}]; n != want {
				t.Errorf("write %d was told so %d times", i, n)
			}
		}
	})
}

func TestWritesAreToldThatTheNodeStops(t *testing.T) {
	q := testBatcher(time.Minute, nil)
	told := make(chan error, 1)
	if _, err := q.Add(Small, put("u", "s", nextWeek), func(_ fsm.Status, _ ShardIndex, err error) { told <- err }, false); err != nil {
		t.Fatal(err)
	}
	q.close()
	var refusal *fault.NotApplied
	if err := <-told; !errors.As(err, &refusal) {
		t.Error(err)
	}
}

func TestOrderedBatchesWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var inFlight, batches atomic.Int32
		q := startBatcher(t, time.Minute, func(_ context.Context, b fsm.Batch) (Delivery, error) {
			defer inFlight.Add(-1)
			if batches.Add(1); inFlight.Add(1) > 1 {
				t.Error("two batches are in flight")
			}
			time.Sleep(20 * time.Millisecond) // the round trip
			return applied(b)
		})
		var last Ticket
		for i := range 40_000 {
			var err error
			if last, err = q.Add(Small, put(fmt.Sprint(i), "s", nextWeek), nil, true); err != nil {
				t.Fatal(err)
			}
		}
		if <-last.batch.done; batches.Load() < 3 {
			t.Errorf("only %d batches", batches.Load())
		}
	})
}
