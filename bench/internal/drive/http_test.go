package drive

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/client"
)

// What is sent is what the API takes.
func TestARequestIsWhole(t *testing.T) {
	for bulk, contentType := range map[int]string{0: "application/json", 3: "application/x-ndjson"} {
		var request *http.Request
		var body []byte
		server := serveAll(t, func(_ http.ResponseWriter, r *http.Request) {
			request = r
			body, _ = io.ReadAll(r.Body)
		})
		w := Workload{Bulk: bulk, Prefix: "p-"}
		c := NewConnection(server.Listener.Addr().String(), w, time.Second)
		batch := make([]Membership, w.Records())
		for i := range batch {
			batch[i] = Membership{User: uint32(i), Segment: 7, Expiry: 1_800_000_000}
		}
		if err := c.post(batch); err != nil {
			t.Fatal(err)
		}
		c.Close()
		if request.Method != "POST" || request.URL.Path != "/users" || request.Header.Get("Content-Type") != contentType {
			t.Errorf("%s %s, %s", request.Method, request.URL, request.Header)
		}
		records := 0
		for lines := bufio.NewScanner(bytes.NewReader(body)); lines.Scan(); records++ {
			var m client.Membership
			if err := json.Unmarshal(lines.Bytes(), &m); err != nil {
				t.Fatal(err)
			}
			if m.ID != fmt.Sprintf("p-u%d", records) || m.Segment != "p-s7" || m.Expiry != 1_800_000_000 {
				t.Errorf("%+v", m)
			}
		}
		if records != len(batch) || strings.Count(string(body), "\n") != records {
			t.Errorf("%d records, want %d: %q", records, len(batch), body)
		}
	}
}

// Each reply has its outcome.
func TestOutcomes(t *testing.T) {
	var requests atomic.Int64
	server := serveAll(t, func(w http.ResponseWriter, r *http.Request) {
		status := []int{201, 503, 504, 500, 200}[requests.Add(1)-1]
		if status >= 500 {
			w.Header().Set("Content-Type", "application/problem+json")
		}
		w.WriteHeader(status)
		fmt.Fprint(w, `{}`)
	})
	c := NewConnection(server.Listener.Addr().String(), Workload{}, time.Second)
	defer c.Close()
	for i, want := range []Outcome{Acknowledged, NotApplied, Unknown, Unknown, Acknowledged} {
		if got, pause := c.Write([]Membership{{}}, time.Now(), NewTally()); got != want || (pause == 0) != (want == Acknowledged) {
			t.Errorf("request %d: outcome %v, want %v; pause %v", i, got, want, pause)
		}
	}
}

func serveAll(t *testing.T, handler http.HandlerFunc) *httptest.Server {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server
}
