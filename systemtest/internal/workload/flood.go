//go:build linux

package workload

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

const (
	floodSegment = Unmodelled + "flood"
	// floodRecords and floodSenders are more than a node of a fast machine writes in the time that a request may wait.
	floodRecords = 50_000
	floodSenders = 400
)

// Flood is far more senders of bulk requests than a cluster can serve. They obey Retry-After.
type Flood struct {
	stop    context.CancelFunc
	sending sync.WaitGroup

	mu       sync.Mutex
	outcomes map[string]int // by status, or by error
}

// StartFlood begins to send to one node. All requests repeat the same memberships with an earlier expiry than they have, so
// they give no rows in PostgreSQL.
func StartFlood(t testing.TB, n *harness.Node) *Flood {
	t.Helper()
	post := func(lifetime string) harness.Request {
		var body []byte
		for i := range floodRecords {
			body = fmt.Appendf(body, "{\"ID\":\"%s%d\",\"segment\":%q,\"expiresIn\":%q}\n", floodSegment, i%1000, floodSegment, lifetime)
		}
		return harness.Request{Method: http.MethodPost, URL: n.Base + "/users", ContentType: "application/x-ndjson", Body: body}
	}
	harness.Eventually(t, time.Minute, "the first request of a flood", func() error {
		return harness.WantReply(http.MethodPost, n.Base+"/users", string(post("2d").Body), http.StatusOK, "", "Content-Type: application/x-ndjson")
	})
	ctx, stop := context.WithCancel(t.Context())
	f, request := &Flood{stop: stop, outcomes: map[string]int{}}, post("1d")
	for range floodSenders {
		f.sending.Go(func() {
			for ctx.Err() == nil {
				time.Sleep(f.send(request))
			}
		})
	}
	t.Cleanup(func() { f.Stop() })
	return f
}

func (f *Flood) send(r harness.Request) (pause time.Duration) {
	got, err := harness.SendWithin(context.Background(), time.Minute, r)
	outcome := strconv.Itoa(got.Status)
	seconds, _ := strconv.Atoi(got.Header.Get("Retry-After")) // most have none
	if err != nil {
		outcome, seconds = err.Error(), 1
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.outcomes[outcome]++
	return time.Duration(seconds) * time.Second
}

// Outcomes counts the requests so far by their status, or by their error.
func (f *Flood) Outcomes() map[string]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.outcomes)
}

// AwaitRefusal returns once the node is overloaded.
func (f *Flood) AwaitRefusal(t testing.TB) {
	t.Helper()
	harness.Eventually(t, time.Minute, "a bulk request being refused", func() error {
		if outcomes := f.Outcomes(); outcomes["503"] == 0 {
			return fmt.Errorf("the outcomes are %v", outcomes)
		}
		return nil
	})
}

// Stop waits for the requests in progress, and returns the [Flood.Outcomes].
func (f *Flood) Stop() map[string]int {
	f.stop()
	f.sending.Wait()
	return f.Outcomes()
}
