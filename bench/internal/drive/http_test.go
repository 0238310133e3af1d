package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/client"
)

// What is sent is what the API takes.
func TestARequestIsWhole(t *testing.T) {
	for bulk, contentType := range map[int]string{0: "application/json", 3: "application/x-ndjson"} {
		var request *http.Request
		var body []byte
		server := serve(t, func(_ http.ResponseWriter, r *http.Request) {
			request = r
			body, _ = io.ReadAll(r.Body)
		})
		w := workload{bulk: bulk, prefix: "p-"}
		c := newConnection(server.Listener.Addr().String(), w, time.Second)
		batch := make([]membership, w.records())
		for i := range batch {
			batch[i] = membership{user: uint32(i), segment: 7, expiry: 1_800_000_000}
		}
		if err := c.post(batch); err != nil {
			t.Fatal(err)
		}
		c.close()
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
