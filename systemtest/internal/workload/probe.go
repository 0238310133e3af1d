//go:build linux

package workload

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

const probeEvery = 40 * time.Millisecond

// Requests makes the request of a probe that has a number.
type Requests func(number int) harness.Request

// ProbedTitle is the segment of [WritesTo].
const ProbedTitle = Unmodelled + "probe"

// WritesTo writes new users, whom the model leaves out, to the nodes in turn.
func WritesTo(nodes ...*harness.Node) Requests {
	return func(number int) harness.Request {
		return PostOf(nodes[number%len(nodes)], Lasting(Unmodelled+rand.Text(), ProbedTitle))
	}
}

// Sample is what has come of the requests of a probe. There is at least one.
type Sample struct {
	Failed       int
	FirstFailure error

	latencies []time.Duration // in order, also of the failed ones
}

// Percentile returns the latency that so many of a hundred requests did not exceed.
func (s Sample) Percentile(percent int) time.Duration {
	return s.latencies[(len(s.latencies)*percent-1)/100].Round(100 * time.Microsecond)
}

// String returns the figures, for a log.
func (s Sample) String() string {
	return fmt.Sprintf("%d of %d failed, p50 %v, p90 %v, p99 %v", s.Failed, len(s.latencies), s.Percentile(50), s.Percentile(90), s.Percentile(99))
}

// StartProbe sends 25 requests a second. Unlike a load, it repeats none, and none waits for the one before it, so
// it shows what independent clients see of a fault. finish waits for those under way.
func StartProbe(t testing.TB, requests Requests) (finish func() Sample) {
	var (
		mu      sync.Mutex
		sample  Sample
		running sync.WaitGroup
	)
	send := func(request harness.Request) {
		began := time.Now()
		got, err := harness.SendWithin(t.Context(), ProgressWithin, request)
		if err == nil && got.Status >= 300 {
			err = errors.New(got.String())
		}
		mu.Lock()
		defer mu.Unlock()
		sample.latencies = append(sample.latencies, time.Since(began))
		if err != nil {
			sample.Failed++
			sample.FirstFailure = cmp.Or(sample.FirstFailure, fmt.Errorf("%s at %s: %w", request.URL, began.Format(harness.TimeOfDay), err))
		}
	}
	probing, stop := context.WithCancel(t.Context())
	running.Go(func() {
		for number := 0; number == 0 || probing.Err() == nil; number++ {
			request := requests(number)
			running.Go(func() { send(request) })
			time.Sleep(probeEvery)
		}
	})
	t.Cleanup(running.Wait)
	return func() Sample {
		stop()
		running.Wait()
		slices.Sort(sample.latencies)
		return sample
	}
}

// Probe is [StartProbe] for a given time.
func Probe(t testing.TB, long time.Duration, requests Requests) Sample {
	finish := StartProbe(t, requests)
	time.Sleep(long)
	return finish()
}
