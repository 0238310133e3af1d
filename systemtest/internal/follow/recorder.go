//go:build linux

package follow

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"headcount/pg/feed"
	"headcount/systemtest/internal/harness"
)

// Recorder is a webhook's endpoint that takes every request. Unlike a [Receiver], it may begin in the middle of the feed,
// and its sender's clock may be wrong.
type Recorder struct {
	Section string // of cluster.yml

	mu      sync.Mutex
	changes []feed.Change
	isReset bool
}

// StartRecorder listens until the test ends.
func StartRecorder(t testing.TB, segments ...string) *Recorder {
	t.Helper()
	listener, err := net.Listen("tcp", harness.Loopback(harness.FreePorts(t, 1)))
	if err != nil {
		t.Fatal(err)
	}
	r := &Recorder{}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(r.serve)}}
	server.Start()
	t.Cleanup(server.Close)
	secret := "whsec_" + base64.StdEncoding.EncodeToString(make([]byte, 32))
	r.Section = fmt.Sprintf("changes: {webhooks: [{name: recorder, url: %q, segments: %s, secret: %q}]}\n", server.URL, listOf(segments), secret)
	return r
}

func (r *Recorder) serve(w http.ResponseWriter, request *http.Request) {
	var message struct {
		Type string
		Data struct{ Changes []feed.Change }
	}
	if err := json.NewDecoder(request.Body).Decode(&message); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changes = append(r.changes, message.Data.Changes...)
	r.isReset = r.isReset || message.Type == "reset"
}

// Changes returns all that it has received, repetitions included.
func (r *Recorder) Changes() []feed.Change {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.changes)
}

// IsReset reports whether it was told to list the members anew.
func (r *Recorder) IsReset() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isReset
}
