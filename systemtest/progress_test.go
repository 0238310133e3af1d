package systemtest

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
	"testing"
	"time"
)

const (
	// progressWithin is how long after the start of a fault the rest of a cluster must work.
	progressWithin = 15 * time.Second
	// faultNoticed is when election timeouts have passed and ages show. Success before that proves little.
	faultNoticed = 4 * time.Second
	// convergeWithin allows for several moves in a row.
	convergeWithin = 90 * time.Second
	// pollEvery is seldom enough for several clusters to share two processors.
	pollEvery = 250 * time.Millisecond

	timeOfDay = "15:04:05.000" // to find a moment in the nodes' logs
)

// poll asks until check returns nil or the limit has passed, and returns its last error.
func poll(limit time.Duration, check func() error) error {
	for deadline := time.Now().Add(limit); ; time.Sleep(pollEvery) {
		if err := check(); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

// onEach checks all nodes at the same time.
func onEach(nodes []*node, check func(*node) error) error {
	errs := make([]error, len(nodes))
	var running sync.WaitGroup
	for i, n := range nodes {
		running.Go(func() {
			if err := check(n); err != nil {
				errs[i] = fmt.Errorf("%s: %w", n.id, err)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

func allBut(nodes []*node, these ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return slices.Contains(these, n) })
}

// wantProgress checks a cluster in which a fault has just begun, and lasts. Each healthy node must be ready, and
// take writes for each shard but those that are down for lack of a majority. If none is down, its counts must be
// fresh and equal the model's; otherwise only [countWatch] can judge them. It returns how long the nodes took
// to serve.
func (l *load) wantProgress(healthy []*node, down []int) (recovery time.Duration) {
	l.t.Helper()
	began, limit := time.Now(), scaled(progressWithin)
	ctx, cancel := context.WithTimeout(l.t.Context(), limit)
	defer cancel()
	want := func(check func(*node) error) {
		l.t.Helper()
		if err := onEach(healthy, check); err != nil {
			l.t.Fatalf("no progress within %v of the fault at %s:\n%v", limit, began.Format(timeOfDay), err)
		}
	}
	answering := func(n *node) error {
		return poll(limit-time.Since(began), func() error { return answers(n, len(down) == 0) })
	}
	writing := func(n *node) error { return takesWrites(ctx, n, down) }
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
		if err := l.failure(); err != nil {
			l.t.Fatal(err)
		}
		written := l.model()
		want(func(n *node) error { return poll(left, func() error { return compareCounts(n, written) }) })
	}
	return recovery
}

// answers says why a node is not ready, or lacks fresh counts that it should have.
func answers(n *node, fresh bool) error {
	if err := ready(n); err != nil || !fresh {
		return err
	}
	return wantReply(http.MethodGet, n.base+"/segments/count?max_age=2s", "", http.StatusOK, "")
}

// takesWrites writes new users to a node until every shard that is not down has acknowledged one, or ctx ends.
// Only the reply tells a user's shard, so no write waits for the one before it.
func takesWrites(ctx context.Context, n *node, down []int) error {
	view, err := getCluster(ctx, n.base)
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
	for ; ctx.Err() == nil; time.Sleep(pollEvery / time.Duration(len(view.Shards))) {
		writing.Go(func() {
			got, err := sendWithin(ctx, progressWithin, postOf(n, lasting(unmodelled+rand.Text(), unmodelled+"probe")))
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if got.status >= 300 {
				refusal = got.String()
				return
			}
			shard, _, _ := strings.Cut(got.header.Get("Headcount-Version"), ":")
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

// converged says what is under way or broken. It returns nil when the nodes are members, agree on where so many
// shards are, hold equal shares of them and nothing else, and find every shard at full strength.
func converged(t testing.TB, nodes []*node, shards int) error {
	var first []shardView
	var held []int
	for i, n := range nodes {
		view, err := getCluster(t.Context(), n.base)
		if err != nil || len(view.Shards) != shards {
			return errors.Join(err, fmt.Errorf("%s knows %d shards, want %d", n.id, len(view.Shards), shards))
		}
		for _, listed := range view.Nodes {
			if listed.State != "member" {
				return fmt.Errorf("%s lists %s as %s", n.id, listed.ID, listed.State)
			}
		}
		if i == 0 {
			first = view.Shards
		}
		if !slices.EqualFunc(first, view.Shards, func(a, b shardView) bool { return slices.Equal(a.Voters, b.Voters) }) {
			return fmt.Errorf("%s and %s differ on where the shards are", nodes[0].id, n.id)
		}
		own, err := ownShards(n, nodes, view.Shards)
		if err != nil {
			return err
		}
		if err := wantReply(http.MethodGet, n.base+"/readyz/full", "", http.StatusOK, ""); err != nil {
			return err
		}
		held = append(held, own)
	}
	if slices.Max(held) > slices.Min(held)+1 {
		return fmt.Errorf("the nodes hold %v shards", held)
	}
	return nil
}

// waitConverging is [eventually] for the end of splits, moves and healing.
func waitConverging(t testing.TB, what string, check func() error) {
	t.Helper()
	if err := poll(scaled(convergeWithin), check); err != nil {
		t.Fatalf("%s: not within %v: %v", what, scaled(convergeWithin), err)
	}
}
