package client_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"headcount/client"
	"headcount/client/clienttest"
)

func TestAWriteWaitsOnlyForAttemptsThatCouldUndoIt(t *testing.T) {
	t.Parallel()
	ann := client.Membership{ID: "ann", Segment: "cart"}
	add, remove := client.Change{Membership: ann}, client.Change{Membership: ann, Remove: true}
	first, second := client.Change{Membership: ann, Order: client.Sequence(1)}, client.Change{Membership: ann, Remove: true, Order: client.Sequence(2)}
	for name, c := range map[string]struct {
		lost, then []client.Change
		waits      bool
	}{
		"two additions":               {[]client.Change{add}, []client.Change{add}, false},
		"a removal after an addition": {[]client.Change{add}, []client.Change{remove}, true},
		"an addition after a removal": {[]client.Change{remove}, []client.Change{add}, true},
		"the repetition of both":      {[]client.Change{add, remove}, nil, true},
		"ordered ones":                {[]client.Change{first, second}, []client.Change{first}, false},
		"after an ordered one":        {[]client.Change{first}, []client.Change{remove}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Headcount-Late-Max", "1")
				if requests.Add(1) == 1 {
					if (r.URL.Query().Get("order_by") == "order") != (c.lost[0].Order != "") {
						t.Errorf("the request is for %s", r.URL)
					}
					w.WriteHeader(http.StatusGatewayTimeout)
				}
				_, _ = w.Write([]byte("{}"))
			}))
			defer node.Close()
			waited := false
			headcount, err := client.New(client.Options{RetriesMax: 1, Waiting: func(_ error, pause time.Duration) { waited = waited || pause > 50*time.Millisecond }}, node.URL)
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			for _, changes := range [][]client.Change{c.lost, c.then} {
				if _, err := headcount.WriteAll(t.Context(), slices.Values(changes)); err != nil {
					t.Fatal(err)
				}
			}
			if waited && !c.waits || c.waits && time.Since(began) < time.Second {
				t.Errorf("waited: %v, for %v", waited, time.Since(began))
			}
			if err := headcount.Settle(t.Context()); err != nil || time.Since(began) < time.Second {
				t.Errorf("settled after %v: %v", time.Since(began), err)
			}
		})
	}
}

func TestAnOrderedRemovalIsRepeatedAndStands(t *testing.T) {
	t.Parallel()
	node, ann := clienttest.New(t), client.Membership{ID: "ann", Segment: "cart"}
	node.FailNext(clienttest.Fault{Status: http.StatusGatewayTimeout})
	headcount, err := client.New(client.Options{RetriesMax: 1}, node.URL)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := headcount.Write(t.Context(), client.Change{Membership: ann, Remove: true, Order: client.Sequence(2)}); err != nil {
		t.Fatal(err)
	}
	late := []client.Change{{Membership: ann, Order: client.Sequence(1)}, {Membership: ann, Order: client.Sequence(2)}}
	if result, err := headcount.WriteAll(t.Context(), slices.Values(late)); err != nil || result.Superseded != 2 || node.Memberships() != 0 {
		t.Errorf("%+v, %v, and %d memberships", result, err, node.Memberships())
	}
}
