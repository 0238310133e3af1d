//go:build linux

package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"headcount/systemtest/internal/harness"
)

const (
	// Unmodelled begins users and segments that comparisons with the model leave out.
	Unmodelled     = historyPrefix
	watchedSegment = Unmodelled + "watched"

	// ageSlack is how much older a count may be than it says: a leader notices that it is deposed only when its
	// lease ends.
	ageSlack = time.Second
)

// CountWatch judges the counts of ready nodes at all times, whatever is broken. It adds one user after the other
// to a segment, so it knows within one what the count was at any moment. A node may refuse to count; what it
// answers must have been true within its Headcount-Age.
type CountWatch struct {
	load    *Load // whose nodes get the writes, and whose pause holds here too
	ctx     context.Context
	running sync.WaitGroup
	judged  atomic.Int64

	mu    sync.Mutex
	added []time.Time // when each user was acknowledged
}

// WatchCounts watches the nodes until the test ends.
func WatchCounts(l *Load, nodes []*harness.Node) *CountWatch {
	w := &CountWatch{load: l, ctx: l.t.Context()}
	l.t.Cleanup(w.running.Wait)
	w.running.Go(w.write)
	for _, n := range nodes {
		w.Watch(n)
	}
	return w
}

func (w *CountWatch) write() {
	for user, at := 0, 0; w.ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		n := &harness.Node{Base: w.load.nodes[at%len(w.load.nodes)]}
		w.load.calm.RLock()
		got, err := harness.SendWithin(w.ctx, time.Second, PostOf(n, Lasting(fmt.Sprint(watchedSegment, user), watchedSegment)))
		w.load.calm.RUnlock()
		if err != nil || got.Status >= 300 {
			at++
			continue
		}
		user++
		w.mu.Lock()
		w.added = append(w.added, time.Now())
		w.mu.Unlock()
	}
}

// Judged returns how many counts were judged so far.
func (w *CountWatch) Judged() int64 { return w.judged.Load() }

// Watch fails the test at a node's first wrong count.
func (w *CountWatch) Watch(n *harness.Node) {
	w.running.Go(func() {
		for ; w.ctx.Err() == nil; time.Sleep(harness.PollEvery) {
			asked := time.Now()
			got, err := harness.Send(w.ctx, harness.Request{Method: http.MethodGet, URL: n.Base + "/segments/" + watchedSegment + "/count"})
			if err != nil || got.Status == http.StatusServiceUnavailable {
				continue
			}
			if err := w.judge(got, asked); err != nil && harness.Ready(n) == nil {
				w.load.t.Errorf("%s is ready, and was asked at %s: %v", n.ID, asked.Format(harness.TimeOfDay), err)
				return
			}
		}
	})
}

func (w *CountWatch) judge(got harness.Reply, asked time.Time) error {
	var count harness.SegmentCount
	if got.Status != http.StatusOK || json.Unmarshal(got.Body, &count) != nil {
		return fmt.Errorf("it answers %v", got)
	}
	w.judged.Add(1)
	seconds, _ := strconv.Atoi(got.Header.Get("Headcount-Age")) // absent up to one second
	age := time.Duration(max(seconds, 1)) * time.Second
	w.mu.Lock()
	defer w.mu.Unlock()
	least, _ := slices.BinarySearchFunc(w.added, asked.Add(-age-harness.Scaled(ageSlack)), time.Time.Compare)
	switch n := int(count.UsersCount); {
	case n < least:
		return fmt.Errorf("it counts %d with an age of at most %v, but one more was acknowledged %v before", n, age, asked.Sub(w.added[n]))
	case n > len(w.added)+1:
		return fmt.Errorf("it counts %d, but at most %d were written", n, len(w.added)+1)
	}
	return nil
}
