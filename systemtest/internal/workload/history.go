//go:build linux

package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"headcount/systemtest/internal/harness"
)

// historyPrefix begins the users and segments of histories. The model leaves them out: their
// clients do not repeat what has failed, so nobody knows whether they are there in the end.
const historyPrefix = "history-"

// Histories are made by groups of clients. Those of a group write and read the same user at the
// same time, each operation once, and note when it began and ended and what was answered.
type Histories struct {
	load    *Load // whose nodes are asked, and whose pause holds here too
	began   time.Time
	base    int64 // Unix seconds: expiries are whole buckets after it
	groups  sync.WaitGroup
	closing chan struct{}

	mu       sync.Mutex
	finished []*history
	Checked  int
	failures []error // answers that no node may give
}

// history is what was done to one user, by all clients.
type history struct {
	id         string
	mu         sync.Mutex
	operations []porcupine.Operation
}

// held is a user's state: for each of two segments, the number of its expiry's bucket, or 0.
type held [2]int64

type action struct {
	method  string
	segment int // -1: all
	expiry  int64
}

func segmentOfHistory(i int) string { return fmt.Sprintf("%s%c", historyPrefix, 'a'+i) }

// historyModel is a user as clients see it. An output of nil is unknown.
var historyModel = porcupine.Model{
	Init: func() any { return held{} },
	Step: func(state, input, output any) (bool, any) {
		now, did := state.(held), input.(action)
		var answer any
		switch {
		case did.method == http.MethodGet:
			answer = now
		case did.segment < 0:
			now, answer = held{}, "erased"
		case did.method == http.MethodDelete && now[did.segment] == 0:
			answer = "absent"
		case did.method == http.MethodDelete:
			now[did.segment], answer = 0, "deleted"
		case now[did.segment] == 0:
			now[did.segment], answer = did.expiry, "created"
		case did.expiry > now[did.segment]:
			now[did.segment], answer = did.expiry, "renewed"
		default:
			answer = "unchanged"
		}
		return output == nil || output == answer, now
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%v: %v", input, output) },
	DescribeState:     func(state any) string { return fmt.Sprint(state) },
}

// StartHistories starts the clients. The caller must call stop.
func StartHistories(l *Load, seed uint64) *Histories {
	const groups, clients = 4, 3
	h := &Histories{load: l, began: time.Now(), base: time.Now().Unix()/60*60 + 30*86400, closing: make(chan struct{})}
	for group := range groups {
		h.groups.Go(func() {
			for serial := 0; !h.stopping(); serial++ {
				user := &history{id: fmt.Sprintf("%s%d-%d", historyPrefix, group, serial)}
				var running sync.WaitGroup
				for client := range clients {
					rng := rand.New(rand.NewPCG(seed, uint64(serial*1000+group*clients+client)))
					running.Go(func() { h.client(user, client, rng) })
				}
				running.Wait()
				h.mu.Lock()
				h.finished = append(h.finished, user)
				h.mu.Unlock()
			}
		})
	}
	return h
}

func (h *Histories) stopping() bool {
	select {
	case <-h.closing:
		return true
	default:
		return false
	}
}

// Stop ends the clients, and waits for them.
func (h *Histories) Stop() { close(h.closing); h.groups.Wait() }

// client does some operations, up to the first whose outcome stays unknown: each of those doubles
// the work of the check.
func (h *Histories) client(user *history, number int, rng *rand.Rand) {
	for range 15 {
		if h.stopping() {
			return
		}
		did := action{method: http.MethodPost, segment: rng.IntN(2), expiry: 1 + rng.Int64N(5)}
		switch p := rng.IntN(10); {
		case p == 0:
			did = action{method: http.MethodDelete, segment: -1}
		case p < 3:
			did = action{method: http.MethodDelete, segment: did.segment}
		case p < 6:
			did = action{method: http.MethodGet}
		}
		h.load.calm.RLock()
		known := h.perform(user, number, did, h.load.nodes[rng.IntN(len(h.load.nodes))])
		h.load.calm.RUnlock()
		if !known {
			return
		}
		time.Sleep(time.Duration(rng.Int64N(int64(100 * time.Millisecond))))
	}
}

// perform makes one attempt and notes it, unless it had no effect. It returns false when that is
// not known.
func (h *Histories) perform(user *history, client int, did action, at string) (known bool) {
	r := harness.Request{Method: did.method, URL: harness.UserURL(at, user.id)}
	switch {
	case did.method == http.MethodGet:
		r.URL += "?consistency=linearizable"
	case did.method == http.MethodPost:
		key := Membership{user.id, segmentOfHistory(did.segment)}
		r = PostOf(&harness.Node{Base: at}, Record{key, h.base + 60*did.expiry})
	case did.segment >= 0:
		r.URL = harness.MembershipURL(at, user.id, segmentOfHistory(did.segment))
	}
	operation := porcupine.Operation{ClientId: client, Input: did, Call: int64(time.Since(h.began))}
	got, err := harness.Send(context.Background(), r)
	operation.Return = int64(time.Since(h.began))
	outcome, err := outcomeOf(got, err)
	if err == nil && outcome == acknowledged {
		operation.Output, err = h.answer(did, got)
	}
	switch {
	case err != nil:
		h.mu.Lock()
		h.failures = append(h.failures, fmt.Errorf("%s %s: %w", r.Method, r.URL, err))
		h.mu.Unlock()
		return false
	case outcome == notApplied || outcome == unknown && did.method == http.MethodGet:
		return true
	case outcome == unknown:
		operation.Return = math.MaxInt64 // it may take effect at any later time
	}
	user.mu.Lock()
	user.operations = append(user.operations, operation)
	user.mu.Unlock()
	return outcome != unknown
}

// answer is a status, or what a read found.
func (h *Histories) answer(did action, got harness.Reply) (any, error) {
	var body struct {
		Status   string `json:"status"`
		Segments []struct {
			Title  string `json:"title"`
			Expiry int64  `json:"expiredSegment"`
		} `json:"segments"`
	}
	if err := json.Unmarshal(got.Body, &body); err != nil {
		return nil, fmt.Errorf("%w in %v", err, got)
	}
	if did.method != http.MethodGet {
		return body.Status, nil
	}
	var found held
	for _, s := range body.Segments {
		for i := range found {
			if s.Title == segmentOfHistory(i) {
				found[i] = (s.Expiry - h.base) / 60
			}
		}
	}
	return found, nil
}

// Check reads each user once more, which has to find what is left of it, and checks its history.
// The load is paused by the caller.
func (h *Histories) Check(t testing.TB) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, err := range h.failures {
		t.Error(err)
	}
	for i, user := range h.finished {
		h.perform(user, 0, action{method: http.MethodGet}, h.load.nodes[i%len(h.load.nodes)])
		result, info := porcupine.CheckOperationsVerbose(historyModel, user.operations, 10*time.Second)
		switch result {
		case porcupine.Ok:
			h.Checked++
		case porcupine.Unknown:
			t.Logf("the history of %s took too long to check", user.id)
		case porcupine.Illegal:
			picture := filepath.Join(t.ArtifactDir(), user.id+".html")
			t.Errorf("the history of %s is not linearizable: see %s (kept with go test -artifacts)", user.id, picture)
			for _, o := range user.operations {
				t.Logf("  client %d, %v to %v: %v: %v", o.ClientId, time.Duration(o.Call), time.Duration(o.Return), o.Input, o.Output)
			}
			if err := porcupine.VisualizePath(historyModel, info, picture); err != nil {
				t.Log(err)
			}
		}
	}
	h.finished, h.failures = nil, nil
}
