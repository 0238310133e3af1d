//go:build linux

package workload

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"headcount/systemtest/internal/harness"
)

const (
	mixedSegment    = Unmodelled + "mixed"    // its users are added, renewed and removed, expire, and it is emptied
	expiringSegment = Unmodelled + "expiring" // the same, but it is never emptied
	passedSegment   = Unmodelled + "passed"   // each user is added and removed by one request
	smallSegment    = Unmodelled + "small"    // is replaced within a flush
	largeSegment    = Unmodelled + "large"    // has more than the 5,000 rows that a flush replaces
)

// ChurnSegments are the segments that a [Churn] changes.
var ChurnSegments = []string{mixedSegment, expiringSegment, passedSegment, smallSegment, largeSegment}

// Churn has users enter and leave segments in every way but by erasure. A reader of the feed that misses an erasure
// gets 410 and lists the members anew, which would hide lost events.
type Churn struct {
	load         *Load // whose nodes get the writes, and whose pause holds here too
	passed       atomic.Int64
	small, large slidingList

	KeepsLists atomic.Bool // while it is set, no segment is replaced or emptied
}

// slidingList is a segment in which each replacement exchanges the oldest tenth of the users for new ones.
type slidingList struct {
	title    string
	size     int64
	replaced atomic.Int64 // times
}

func churnUser(i int64) string { return fmt.Sprint(Unmodelled, "churn", i) }

func appendChurn(body []byte, user int64, segment, more string) []byte {
	return fmt.Appendf(body, "{\"ID\":%q,\"segment\":%q%s}\n", churnUser(user), segment, more)
}

// StartChurn writes until the test ends.
func StartChurn(l *Load) *Churn {
	c := &Churn{load: l, small: slidingList{title: smallSegment, size: 100}, large: slidingList{title: largeSegment, size: 6000}}
	var running sync.WaitGroup
	l.t.Cleanup(running.Wait)
	every := func(pause time.Duration, step func() bool) {
		running.Go(func() {
			for step() {
				select {
				case <-time.After(pause):
				case <-l.t.Context().Done():
					return
				}
			}
		})
	}
	rng := rand.New(rand.NewPCG(l.options.Seed, 0))
	every(200*time.Millisecond, func() bool { return c.write(rng) })
	every(4*time.Second, func() bool { return c.KeepsLists.Load() || c.replace(&c.small) })
	every(11*time.Second, func() bool { return c.KeepsLists.Load() || c.replace(&c.large) })
	every(17*time.Second, func() bool {
		return c.KeepsLists.Load() || c.send(harness.Request{Method: http.MethodDelete, URL: "/segments/" + mixedSegment})
	})
	return c
}

func (c *Churn) write(rng *rand.Rand) bool {
	const remove = `,"remove":true`
	body := appendChurn(appendChurn(nil, c.passed.Load(), passedSegment, ""), c.passed.Load(), passedSegment, remove)
	for range 10 {
		more := fmt.Sprintf(`,"expiresIn":%d`, 1+rng.IntN(40))
		if rng.IntN(4) == 0 {
			more = remove
		}
		body = appendChurn(body, rng.Int64N(1+rng.Int64N(1000)), []string{mixedSegment, expiringSegment}[rng.IntN(2)], more)
	}
	if !c.post(body) {
		return false
	}
	c.passed.Add(1)
	return true
}

// replace takes a new title for each draft, because a write of unknown outcome may reach that after its use.
func (c *Churn) replace(l *slidingList) bool {
	draft, first := fmt.Sprint(l.title, l.replaced.Load()), l.replaced.Load()*l.size/10
	var body []byte
	for i := range l.size {
		body = appendChurn(body, first+i, draft, "")
	}
	if !c.post(body) || !c.send(harness.Request{
		Method: http.MethodPost, URL: "/segments/" + l.title + "/replace",
		Header: map[string]string{"Idempotency-Key": draft}, Body: fmt.Appendf(nil, `{"with":%q}`, draft),
	}) {
		return false
	}
	l.replaced.Add(1)
	return true
}

func (c *Churn) post(body []byte) bool {
	return c.send(harness.Request{Method: http.MethodPost, URL: "/users", ContentType: "application/x-ndjson", Body: body})
}

// send repeats a request for a path on any node. It returns false if the test ends or fails before that is acknowledged.
func (c *Churn) send(r harness.Request) bool {
	for ctx, path := c.load.t.Context(), r.URL; ctx.Err() == nil; time.Sleep(time.Second) {
		r.URL = c.load.nodes[rand.IntN(len(c.load.nodes))] + path
		c.load.calm.RLock()
		result, err := outcomeOf(harness.Send(ctx, r))
		c.load.calm.RUnlock()
		if err != nil {
			c.load.t.Errorf("%s %s: %v", r.Method, r.URL, err)
			break
		}
		if result == acknowledged {
			return true
		}
	}
	return false
}

// Totals counts the replacements of segments that had members.
func (c *Churn) Totals() map[string]int {
	return map[string]int{"small replacements": max(int(c.small.replaced.Load())-1, 0), "large replacements": max(int(c.large.replaced.Load())-1, 0)}
}

// CompareEntries finds what equal members do not show: pairs of events that a feed has lost, or that a replacement has
// given for a user who stayed. entries says how often the feed has a user enter.
func (c *Churn) CompareEntries(entries func(Membership) int) error {
	for i := range c.passed.Load() {
		if key := (Membership{churnUser(i), passedSegment}); entries(key) == 0 {
			return fmt.Errorf("%v was added and removed, but has not entered", key)
		}
	}
	for _, l := range []*slidingList{&c.small, &c.large} {
		replaced := l.replaced.Load()
		for i := int64(0); replaced > 0 && i < l.size+(replaced-1)*l.size/10; i++ {
			if key := (Membership{churnUser(i), l.title}); entries(key) != 1 {
				return fmt.Errorf("%v has entered %d times in %d replacements, want once", key, entries(key), replaced)
			}
		}
	}
	return nil
}
