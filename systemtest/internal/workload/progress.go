//go:build linux

package workload

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"headcount/systemtest/internal/harness"
)

const (
	// ProgressWithin is how long after the start of a fault the rest of a cluster must work.
	ProgressWithin = 15 * time.Second
	// faultNoticed is when election timeouts have passed and ages show. Success before that proves little.
	faultNoticed = 4 * time.Second
)

// WantProgress checks a cluster in which a fault has just begun, and lasts. Each healthy node must be ready, and
// take writes for each shard but those that are down for lack of a majority. If none is down, its counts must be
// fresh and equal the model's; otherwise only [CountWatch] can judge them. It returns how long the nodes took
// to serve.
func (l *Load) WantProgress(healthy []*harness.Node, down []int) (recovery time.Duration) {
	l.t.Helper()
	began, limit := time.Now(), harness.Scaled(ProgressWithin)
	ctx, cancel := context.WithTimeout(l.t.Context(), limit)
	defer cancel()
	want := func(check func(*harness.Node) error) {
		l.t.Helper()
		if err := harness.OnEach(healthy, check); err != nil {
			l.t.Fatalf("no progress within %v of the fault at %s:\n%v", limit, began.Format(harness.TimeOfDay), err)
		}
	}
	answering := func(n *harness.Node) error {
		return harness.Poll(limit-time.Since(began), harness.PollEvery, func() error { return answers(n, len(down) == 0) })
	}
	writing := func(n *harness.Node) error { return takesWrites(ctx, n, down) }
	want(answering)
	want(writing)
	want(answering)
	if recovery = time.Since(began); recovery < faultNoticed {
		time.Sleep(faultNoticed - recovery)
		want(writing)
		want(answering)
	}
	if len(down) == 0 {
		left := limit - time.Since(began) // writers that wait for a broken node do not use it up
		l.calm.Lock()
		defer l.calm.Unlock()
		if err := l.Failure(); err != nil {
			l.t.Fatal(err)
		}
		written := l.Model()
		want(func(n *harness.Node) error {
			return harness.Poll(left, harness.PollEvery, func() error { return CompareCounts(n, written) })
		})
	}
	return recovery
}

// answers says why a node is not ready, or lacks fresh counts that it should have.
func answers(n *harness.Node, fresh bool) error {
	if err := harness.Ready(n); err != nil || !fresh {
		return err
	}
	return harness.WantReply(http.MethodGet, n.Base+"/segments/count?max_age=2s", "", http.StatusOK, "")
}

// takesWrites writes new users to a node until every shard that is not down has acknowledged one, or ctx ends.
// Only the reply tells a user's shard, so no write waits for the one before it.
func takesWrites(ctx context.Context, n *harness.Node, down []int) error {
	view, err := harness.GetCluster(ctx, n.Base)
	if err != nil || len(view.Shards) == 0 {
		return errors.Join(err, errors.New("it lists no shard"))
	}
	var (
		mu      sync.Mutex
		missing = map[string]bool{}
		refusal = "none"
		writing sync.WaitGroup
	)
	for _, s := range view.Shards {
		if !slices.Contains(down, s.Shard) {
			missing[strconv.Itoa(s.Shard)] = true
		}
	}
	if len(missing) == 0 {
		return nil
	}
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	for ; ctx.Err() == nil; time.Sleep(harness.PollEvery / time.Duration(len(view.Shards))) {
		writing.Go(func() {
			got, err := harness.SendWithin(ctx, ProgressWithin, PostOf(n, Lasting(Unmodelled+rand.Text(), Unmodelled+"probe")))
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if got.Status >= 300 {
				refusal = got.String()
				return
			}
			shard, _, _ := strings.Cut(got.Header.Get("Headcount-Version"), ":")
			if delete(missing, shard); len(missing) == 0 {
				enough()
			}
		})
	}
	if writing.Wait(); len(missing) > 0 {
		return fmt.Errorf("shards %v take no writes; the last refusal: %s", slices.Sorted(maps.Keys(missing)), refusal)
	}
	return nil
}
