//go:build linux

package workload

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"headcount/internal/wait"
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
	outcomes map[string]int // see [Flood.Outcomes]
}

// StartFlood begins to send to one node. All requests repeat the same memberships with an earlier expiry than they have, so
// they give no rows in PostgreSQL.
func StartFlood(t testing.TB, n *harness.Node) *Flood {
	t.Helper()
	requestOf := func(lifetime string) []byte {
		var body []byte
		for i := range floodRecords {
			body = fmt.Appendf(body, "{\"ID\":\"%s%d\",\"segment\":%q,\"expiresIn\":%q}\n", floodSegment, i%1000, floodSegment, lifetime)
		}
		return fmt.Appendf(nil, "POST /users HTTP/1.1\r\nHost: %s\r\nContent-Type: application/x-ndjson\r\nContent-Length: %d\r\n\r\n%s", n.HTTP, len(body), body)
	}
	harness.Eventually(t, time.Minute, "the first request of a flood", func() error {
		outcome, _, err := exchange(n, requestOf("2d"))
		if err == nil && outcome != "200" {
			return fmt.Errorf("its outcome is %s", outcome)
		}
		return err
	})
	ctx, stop := context.WithCancel(t.Context())
	f, request := &Flood{stop: stop, outcomes: map[string]int{}}, requestOf("1d")
	for range floodSenders {
		f.sending.Go(func() {
			for ctx.Err() == nil {
				time.Sleep(f.send(n, request))
			}
		})
	}
	t.Cleanup(func() { f.Stop() })
	return f
}

func (f *Flood) send(n *harness.Node, request []byte) (pause time.Duration) {
	outcome, pause, err := exchange(n, request)
	if err != nil {
		outcome, pause = err.Error(), time.Second
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.outcomes[outcome]++
	return pause
}

// exchange reads the reply even if the node has closed the connection before the request was sent. [http.Client] may not, and
// a busy machine can keep a sender waiting for longer than the node lingers.
func exchange(n *harness.Node, request []byte) (outcome string, retryAfter time.Duration, _ error) {
	conn, err := net.DialTimeout("tcp", n.HTTP, time.Minute)
	if err != nil {
		return "", 0, err
	}
	var writing sync.WaitGroup
	defer wait.For(&writing)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(harness.Deadline(time.Minute))) // of an open connection
	writing.Go(func() { _, _ = conn.Write(request) })                   // the reply says what has arrived
	reply, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return "", 0, err
	}
	defer reply.Body.Close()
	var problem struct{ Code string }
	if err := json.NewDecoder(reply.Body).Decode(&problem); err != nil {
		return "", 0, err
	}
	outcome = strconv.Itoa(reply.StatusCode)
	if reply.StatusCode == http.StatusGatewayTimeout {
		outcome = problem.Code
	}
	seconds, _ := strconv.Atoi(reply.Header.Get("Retry-After")) // most have none
	return outcome, time.Duration(seconds) * time.Second, nil
}

// Outcomes counts the requests so far by their status, by the code of a 504, or by their error.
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
