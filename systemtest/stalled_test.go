package systemtest

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

const (
	stalledEach      = 500 // senders, and as many readers
	stalledMemoryMax = 512 << 20
)

// For each operation of the API, 500 clients stall while they send, and 500 while they read the largest reply that it has.
func TestStalledClientsOfEveryRouteCostOnlyTheirBytes(t *testing.T) {
	harness.ParallelHeavy(t)
	requests := largestRequests()
	operations := operationsOfTheAPI(t)
	if have := slices.Sorted(maps.Keys(requests)); !slices.Equal(have, operations) {
		t.Fatalf("largestRequests has\n%q, but the API has\n%q", have, operations)
	}
	c := harness.NewCluster(t, 1, harness.Settings{
		Shards: 1, PostgresURL: postgres.NewDatabase(t), TickSchedule: farTick(), Cluster: map[string]string{"segments_max": "100000"},
		// With these timeouts, a busy machine fails no write, and no stalled client leaves by itself.
		More: "write: {memory_bytes_max: 512MiB, timeout: 30s}\nhttp: {member_lists: true, read_timeout: 5m, write_timeout: 5m}\n",
	})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	n := c.Nodes[0]
	storeLargeReplies(t, n)

	for _, operation := range operations {
		method, _, _ := strings.Cut(operation, " ")
		passed := t.Run(strings.ReplaceAll(operation, "/", "_"), func(t *testing.T) {
			for _, r := range requests[operation] {
				wantLargeReply(t, n, method, r)
				stallWhileOthersGoOn(t, n, method, r)
				peak := gaugeOf(t, n, "process_resident_memory_peak_bytes")
				t.Logf("%s: the peak so far is %d MiB", r.target, peak>>20)
				if peak > stalledMemoryMax {
					t.Fatal("that is beyond the limit")
				}
			}
		})
		if !passed && !n.Process.Running() {
			return
		}
	}
}

// operationsOfTheAPI returns the method and the pattern of each route. A test of package api compares the document with the routes.
func operationsOfTheAPI(t *testing.T) (operations []string) {
	var api struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal([]byte(harness.ReadText(t, "../api/openapi.json")), &api); err != nil {
		t.Fatal(err)
	}
	for pattern, methods := range api.Paths {
		delete(methods, "parameters")
		for method := range methods {
			operations = append(operations, strings.ToUpper(method)+" "+pattern)
		}
	}
	slices.Sort(operations)
	return operations
}

func wantLargeReply(t *testing.T, n *harness.Node, method string, r largeRequest) {
	if r.replyKiB == 0 {
		return
	}
	harness.Eventually(t, 2*time.Minute, "a large reply to "+r.target, func() error {
		got, err := harness.SendWithin(t.Context(), time.Minute, harness.Request{Method: method, URL: n.Base + r.target, Body: []byte(r.body)})
		if err == nil && (got.Status != 200 || len(got.Body) < r.replyKiB<<10) {
			err = fmt.Errorf("%d KiB: %v", len(got.Body)>>10, got)
		}
		return err
	})
}

// stallWhileOthersGoOn wants prompt requests to succeed while the stalled clients arrive, and when all are there.
func stallWhileOthersGoOn(t *testing.T, n *harness.Node, method string, r largeRequest) {
	stalling, leave := context.WithCancel(t.Context())
	defer leave()
	beginnings := unfinishedRequests(method, r.target)
	whole := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", method, r.target, n.HTTP, len(r.body), r.body)
	var arriving sync.WaitGroup
	for i := range stalledEach {
		sender, reader := dialStalling(stalling, t, n), dialStalling(stalling, t, n)
		arriving.Go(func() { _, _ = sender.Write(beginnings[i%len(beginnings)]) }) // the node may refuse it
		arriving.Go(func() {
			_, _ = reader.Write(whole)
			if _, err := io.ReadFull(reader, make([]byte, 1)); isTimeout(err) {
				t.Errorf("%s was never answered", r.target)
			}
		})
	}
	arrived := make(chan struct{})
	go func() {
		arriving.Wait()
		close(arrived)
	}()
	for isLast := false; !isLast; {
		select {
		case <-arrived:
			isLast = true
		case <-time.After(100 * time.Millisecond):
		}
		wantPromptRequests(t, n)
	}
	leave()
	harness.Eventually(t, 2*time.Minute, "the release of all memory", func() error {
		if held, serving := gaugeOf(t, n, "headcount_http_memory_bytes"), gaugeOf(t, n, "headcount_http_requests_in_flight"); held > 0 || serving > 1 {
			return fmt.Errorf("%d requests hold %d bytes", serving, held)
		}
		return nil
	})
}

func isTimeout(err error) bool {
	timeout, ok := err.(net.Error)
	return ok && timeout.Timeout()
}

// dialStalling returns a connection whose kernel takes little of a reply. It is closed when ctx ends.
func dialStalling(ctx context.Context, t *testing.T, n *harness.Node) net.Conn {
	dialer := net.Dialer{Control: func(_, _ string, socket syscall.RawConn) error {
		return socket.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4096) })
	}}
	conn, err := dialer.DialContext(ctx, "tcp", n.HTTP)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(3 * time.Minute))
	_ = conn.(*net.TCPConn).SetLinger(0) // so that tens of thousands of ports are not kept waiting
	context.AfterFunc(ctx, func() { conn.Close() })
	return conn
}

// unfinishedRequests returns the ways in which a sender can stall.
func unfinishedRequests(method, target string) (requests [][]byte) {
	record := fmt.Sprintf(`{"ID":"%0128d","segment":"stalled"}`+"\n", 0)
	records := bytes.Repeat([]byte(record), 450_000/len(record))
	head := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\n", method, target)
	return [][]byte{
		fmt.Appendf(nil, "%sX-Padding: %07000d", head, 0),
		fmt.Appendf(nil, "%sContent-Length: 60\r\n\r\n%s", head, records[:10]),
		fmt.Appendf(nil, "%sContent-Length: 60000\r\n\r\n%s", head, records[:59_000]),
		fmt.Appendf(nil, "%sContent-Length: 1000000\r\n\r\n%s", head, records),
		fmt.Appendf(nil, "%sTransfer-Encoding: chunked\r\n\r\nfffff\r\n%s", head, records),
		fmt.Appendf(nil, "%sContent-Encoding: gzip\r\nContent-Length: 1000000\r\n\r\n%s", head, records),
	}
}

// The later requests are too large for the memory that each connection has for itself. The lookups are local, because a
// linearizable one waits only five seconds for the log, which a busy machine can exceed.
func wantPromptRequests(t *testing.T, n *harness.Node) {
	var ids []string
	for i := range 1000 {
		ids = append(ids, fmt.Sprintf(`"%040d"`, i))
	}
	many := `{"IDs":[` + strings.Join(ids, ",") + `]}`
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, _ = writer.Write([]byte(`[{"ID":"prompt","segment":"news"}]`)) // a buffer never fails
	_ = writer.Close()
	for _, r := range []struct{ method, path, body, encoding string }{
		{"POST", "/users", `{"ID":"prompt","segment":"news"}`, ""},
		{"POST", "/users", `{"ID":"prompt","segments":["news","sports"]}`, ""},
		{"GET", "/users/prompt?consistency=local", "", ""},
		{"POST", "/users/lookup?consistency=local", `{"IDs":["prompt","u1"]}`, ""},
		{"DELETE", "/users/prompt", "", ""},
		{"DELETE", "/users", `{"IDs":["prompt"]}`, ""},
		{"POST", "/users", compressed.String(), "gzip"},
		{"DELETE", "/users", many, ""},
		{"POST", "/users/lookup?consistency=local", many, ""},
	} {
		request := harness.Request{Method: r.method, URL: n.Base + r.path, Body: []byte(r.body)}
		if r.encoding != "" {
			request.Header = map[string]string{"Content-Encoding": r.encoding}
		}
		if got, err := harness.SendWithin(t.Context(), time.Minute, request); err != nil || got.Status >= 300 {
			t.Errorf("a prompt %s %s of %d bytes: %v, %v", r.method, r.path, len(r.body), got, err)
		}
	}
}

func gaugeOf(t testing.TB, n *harness.Node, name string) int {
	got, err := harness.SendWithin(t.Context(), time.Minute, harness.Request{Method: "GET", URL: n.Base + "/metrics"})
	sample := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindSubmatch(got.Body)
	if err != nil || sample == nil {
		t.Fatalf("there is no metric %s: %v, %v", name, got, err)
	}
	value, err := strconv.ParseFloat(string(sample[1]), 64)
	if err != nil {
		t.Fatal(err)
	}
	return int(value)
}

// More readers poll the feed than a node serves at once.
func TestLastingRefusalsAreAFinding(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 1, harness.Settings{Shards: 1, PostgresURL: postgres.NewDatabase(t), More: "http: {member_lists: true}\n"})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	n := c.Nodes[0]
	polling, stop := context.WithCancel(t.Context())
	var pollers sync.WaitGroup
	defer pollers.Wait()
	defer stop()
	for range 70 {
		pollers.Go(func() {
			for polling.Err() == nil {
				_, _ = harness.SendWithin(polling, time.Minute, harness.Request{Method: "GET", URL: n.Base + "/changes?after=now&wait=30"})
				time.Sleep(200 * time.Millisecond)
			}
		})
	}
	if f := c.AwaitFinding(finding.RequestsRefused, n.ID); !strings.Contains(f.Message, "GET /changes") {
		t.Errorf("%+v", f)
	}
	stop()
	c.AwaitNoFinding(finding.RequestsRefused)
}
