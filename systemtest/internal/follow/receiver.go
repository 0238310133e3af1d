//go:build linux

package follow

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"headcount/pg/feed"
	"headcount/systemtest/internal/harness"
)

const batchMax = 500

// Receiver is a webhook's endpoint. It verifies signatures with the library of Standard Webhooks, and fails at random,
// before or after it has taken a batch.
type Receiver struct {
	*Replay
	Section string // of cluster.yml

	t        testing.TB
	verifier *standardwebhooks.Webhook

	serving sync.Mutex // a deposed sender may overlap with its successor
	rng     *rand.Rand
	failed  bool // the last request: a run of failures would make the backoff outlast any time limit
	broken  bool // the test has failed
}

// StartReceiver listens at an address of this process until the test ends.
func StartReceiver(t testing.TB, host string, seed uint64, segments ...string) *Receiver {
	t.Helper()
	secret := "whsec_" + base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%032d", seed))
	verifier, err := standardwebhooks.NewWebhook(secret)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, fmt.Sprint(harness.FreePorts(t, 1))))
	if err != nil {
		t.Fatal(err)
	}
	r := &Receiver{Replay: newReplay("failed"), t: t, verifier: verifier, rng: rand.New(rand.NewPCG(seed, 1))}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(r.serve)}}
	server.Start()
	t.Cleanup(server.Close)
	r.Section = fmt.Sprintf("changes: {webhooks: [{name: receiver, url: %q, segments: %s, secret: %q, batch_max: %d}]}\n", server.URL, listOf(segments), secret, batchMax)
	return r
}

// listOf returns titles as cluster.yml has them.
func listOf(titles []string) []byte {
	list, _ := json.Marshal(titles) // strings cannot fail
	return list
}

func (r *Receiver) serve(w http.ResponseWriter, request *http.Request) {
	body, err := io.ReadAll(request.Body)
	if err != nil { // the sender was killed
		panic(http.ErrAbortHandler)
	}
	r.serving.Lock()
	defer r.serving.Unlock()
	r.failed = !r.failed && r.rng.IntN(5) == 0
	if !r.broken && (!r.failed || r.rng.IntN(2) == 0) {
		switch err := r.take(body, request.Header); {
		case errors.Is(err, standardwebhooks.ErrMessageTooOld), errors.Is(err, standardwebhooks.ErrMessageTooNew):
			r.count("signed by a wrong clock")
			r.failed = true
		case err != nil:
			r.t.Errorf("the webhook: %v", err)
			r.broken = true
		}
	}
	if r.failed {
		r.fail(w)
	}
}

func (r *Receiver) fail(w http.ResponseWriter) {
	r.count("failed")
	switch r.rng.IntN(3) {
	case 0:
		w.WriteHeader(http.StatusInternalServerError)
	case 1:
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
	default:
		panic(http.ErrAbortHandler) // closes the connection without a reply
	}
}

func (r *Receiver) take(body []byte, header http.Header) error {
	if err := r.verifier.Verify(body, header); err != nil {
		return err
	}
	var message struct {
		Type string
		Data struct{ Changes []feed.Change }
	}
	err := json.Unmarshal(body, &message)
	if n := len(message.Data.Changes); err != nil || message.Type != "changes" || n == 0 || n > batchMax {
		return errors.Join(err, fmt.Errorf("%.500s has %d changes, want 1 to %d", body, n, batchMax))
	}
	for _, change := range message.Data.Changes {
		if _, err := r.apply(change); err != nil {
			return err
		}
	}
	return nil
}
