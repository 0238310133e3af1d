package systemtest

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
)

const (
	// unmodelled begins users and segments that comparisons with the model leave out.
	unmodelled     = historyPrefix
	watchedSegment = unmodelled + "watched"

	// ageSlack is how much older a count may be than it says: a leader notices that it is deposed only when its
	// lease ends.
	ageSlack = time.Second
)

// countWatch judges the counts of ready nodes at all times, whatever is broken. It adds one user after the other
// to a segment, so it knows within one what the count was at any moment. A node may refuse to count; what it
// answers must have been true within its Headcount-Age.
type countWatch struct {
	load    *load // whose nodes get the writes, and whose pause holds here too
	ctx     context.Context
	running sync.WaitGroup
	judged  atomic.Int64

	mu    sync.Mutex
	added []time.Time // when each user was acknowledged
}

// watchCounts watches the nodes until the test ends.
func watchCounts(l *load, nodes []*node) *countWatch {
	w := &countWatch{load: l, ctx: l.t.Context()}
	l.t.Cleanup(w.running.Wait)
	w.running.Go(w.write)
	for _, n := range nodes {
		w.watch(n)
	}
	return w
}

func (w *countWatch) write() {
	for user, at := 0, 0; w.ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		n := &node{base: w.load.nodes[at%len(w.load.nodes)]}
		w.load.calm.RLock()
		got, err := sendWithin(w.ctx, time.Second, postOf(n, lasting(fmt.Sprint(watchedSegment, user), watchedSegment)))
		w.load.calm.RUnlock()
		if err != nil || got.status >= 300 {
			at++
			continue
		}
		user++
		w.mu.Lock()
		w.added = append(w.added, time.Now())
		w.mu.Unlock()
	}
}

// lasting is a membership that outlasts any test.
func lasting(id, segment string) record {
	return record{membership{id, segment}, time.Now().AddDate(0, 0, 300).Unix()}
}

// watch fails the test at a node's first wrong count.
func (w *countWatch) watch(n *node) {
	w.running.Go(func() {
		for ; w.ctx.Err() == nil; time.Sleep(pollEvery) {
			asked := time.Now()
			got, err := send(w.ctx, request{method: http.MethodGet, url: n.base + "/segments/" + watchedSegment + "/count"})
			if err != nil || got.status == http.StatusServiceUnavailable {
				continue
			}
			if err := w.judge(got, asked); err != nil && ready(n) == nil {
				w.load.t.Errorf("%s is ready, and was asked at %s: %v", n.id, asked.Format(timeOfDay), err)
				return
			}
		}
	})
}

func (w *countWatch) judge(got reply, asked time.Time) error {
	var count segmentCount
	if got.status != http.StatusOK || json.Unmarshal(got.body, &count) != nil {
		return fmt.Errorf("it answers %v", got)
	}
	w.judged.Add(1)
	seconds, _ := strconv.Atoi(got.header.Get("Headcount-Age")) // absent up to one second
	age := time.Duration(max(seconds, 1)) * time.Second
	w.mu.Lock()
	defer w.mu.Unlock()
	least, _ := slices.BinarySearchFunc(w.added, asked.Add(-age-scaled(ageSlack)), time.Time.Compare)
	switch n := int(count.UsersCount); {
	case n < least:
		return fmt.Errorf("it counts %d with an age of at most %v, but one more was acknowledged %v before", n, age, asked.Sub(w.added[n]))
	case n > len(w.added)+1:
		return fmt.Errorf("it counts %d, but at most %d were written", n, len(w.added)+1)
	}
	return nil
}
