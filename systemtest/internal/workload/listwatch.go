//go:build linux

package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

const (
	listedSegment = Unmodelled + "listed"
	optOutSegment = Unmodelled + "optout"
	reachable     = `"` + listedSegment + `" AND NOT "` + optOutSegment + `"`

	// reserve is how many users a ListWatch adds ahead, so that PostgreSQL has rows to be wrong about when the copy stops.
	reserve = 30
)

// ListWatchSegments are the segments that a [ListWatch] writes. A test may empty them, in this order.
var ListWatchSegments = []string{listedSegment, optOutSegment}

// exclusions are the ways in which a user leaves the audience.
var exclusions = []struct {
	name    string
	request func(n *harness.Node, id string) harness.Request
}{
	{"erasures", func(n *harness.Node, id string) harness.Request {
		return harness.Request{Method: http.MethodDelete, URL: harness.UserURL(n.Base, id)}
	}},
	{"removals", func(n *harness.Node, id string) harness.Request {
		return harness.Request{Method: http.MethodDelete, URL: harness.MembershipURL(n.Base, id, listedSegment)}
	}},
	{"opt-outs", func(n *harness.Node, id string) harness.Request { return PostOf(n, Lasting(id, optOutSegment)) }},
}

// ListWatch judges member lists at all times, whatever is broken. It erases users of an audience, removes them and opts them
// out, and lists the audience on every node, by default requests and by local ones, which do not wait for the copy. A node may
// refuse; it may not hand out a user whose exclusion was acknowledged before the request.
//
// Each user is added by one attempt, and left alone unless that is acknowledged, so no late write undoes an exclusion.
type ListWatch struct {
	t         testing.TB
	nodes     []*harness.Node
	ctx       context.Context
	cancel    context.CancelFunc
	running   sync.WaitGroup
	written   chan struct{} // has one node list at once
	suspended sync.RWMutex  // read-locked during a list

	// These belong to the caller of Exclude.
	named   int
	members []string // oldest first

	mu       sync.Mutex
	excluded map[string]int // how many exclusions were acknowledged before this user's
	totals   map[string]int
}

// WatchLists lists on the nodes until [ListWatch.Finish]. It writes only in [ListWatch.Exclude].
func WatchLists(t testing.TB, nodes []*harness.Node) *ListWatch {
	w := &ListWatch{t: t, nodes: slices.Clone(nodes), written: make(chan struct{}, 1), excluded: map[string]int{}, totals: map[string]int{}}
	w.ctx, w.cancel = context.WithCancel(t.Context())
	t.Cleanup(w.running.Wait)
	for _, n := range nodes {
		w.running.Go(func() { w.watch(n) })
	}
	return w
}

// KeepExcluding calls [ListWatch.Exclude] from now on, except while the load is paused. The load may be nil.
func (w *ListWatch) KeepExcluding(l *Load) {
	calm := new(sync.RWMutex)
	if l != nil {
		calm = &l.calm
	}
	w.running.Go(func() {
		for ; w.ctx.Err() == nil; time.Sleep(harness.PollEvery) {
			calm.RLock()
			w.Exclude()
			calm.RUnlock()
		}
	})
}

// Exclude makes one attempt, on any node, to exclude the oldest member. Calls must not overlap.
func (w *ListWatch) Exclude() {
	n := w.nodes[rand.IntN(len(w.nodes))]
	for len(w.members) < reserve {
		w.named++
		id := fmt.Sprint(listedSegment, 1e9-w.named) // the latest are on the first page
		if !w.send(PostOf(n, Lasting(id, listedSegment))) {
			break
		}
		w.members = append(w.members, id)
	}
	if len(w.members) == 0 {
		return
	}
	id, way := w.members[0], exclusions[w.acknowledged()%len(exclusions)]
	w.members = w.members[1:]
	if !w.send(way.request(n, id)) {
		w.members = append(w.members, id) // its shard may be down
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.excluded[id] = len(w.excluded)
	w.totals[way.name]++
	select {
	case w.written <- struct{}{}:
	default:
	}
}

// send says whether a write was acknowledged.
func (w *ListWatch) send(r harness.Request) bool {
	result, err := outcomeOf(harness.Send(w.ctx, r))
	if err != nil {
		w.t.Errorf("%s %s: %v", r.Method, r.URL, err)
	}
	return result == acknowledged
}

func (w *ListWatch) acknowledged() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.excluded)
}

// watch fails the test at a node's first wrong list.
func (w *ListWatch) watch(n *harness.Node) {
	for turn := 0; ; turn++ {
		select {
		case <-w.ctx.Done():
			return
		case <-w.written:
		case <-time.After(time.Duration(len(w.nodes)) * 2 * harness.PollEvery):
		}
		asked := time.Now()
		if err := w.judge(n, turn%2 == 1, []string{"&consistency=local", ""}[turn/2%2]); err != nil {
			w.t.Errorf("%s was asked for a list at %s: %v", n.ID, asked.Format(harness.TimeOfDay), err)
			return
		}
	}
}

func (w *ListWatch) judge(n *harness.Node, download bool, more string) (err error) {
	w.suspended.RLock()
	defer w.suspended.RUnlock()
	before, kind := w.acknowledged(), "pages"
	var list harness.List
	if download {
		kind = "downloads"
		list, err = harness.Download(w.ctx, n, reachable, more)
	} else {
		list, err = harness.GetPage(w.ctx, n, reachable, more)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range list.IDs {
		if number, is := w.excluded[id]; is && number < before {
			return fmt.Errorf("one of its %s has %s, who was among the acknowledged %s", kind, id, exclusions[number%len(exclusions)].name)
		}
	}
	if errors.Is(err, harness.ErrNoList) {
		w.totals["refusals"]++
		return nil
	}
	if len(list.IDs) > 0 && before >= len(exclusions) {
		w.totals[kind]++
	}
	return err
}

// Suspend stops the lists while a test makes the cluster itself forget acknowledged writes.
func (w *ListWatch) Suspend() (resume func()) {
	w.suspended.Lock()
	return w.suspended.Unlock
}

// Totals counts the exclusions, the refusals, and the lists with members that followed every kind of exclusion.
func (w *ListWatch) Totals() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.totals)
}

// AwaitLists fails the test unless one more page and one more download are served.
func (w *ListWatch) AwaitLists() {
	w.t.Helper()
	before := w.Totals()
	harness.Eventually(w.t, 2*time.Minute, "a page and a download with members", func() error {
		now := w.Totals()
		if !w.t.Failed() && (now["pages"] == before["pages"] || now["downloads"] == before["downloads"]) {
			return fmt.Errorf("the totals were %v, and are %v", before, now)
		}
		return nil
	})
}

// Finish ends the watch after [ListWatch.AwaitLists].
func (w *ListWatch) Finish() {
	w.t.Helper()
	w.AwaitLists()
	w.cancel()
	w.running.Wait()
	w.t.Logf("member lists: %v", w.Totals())
}
