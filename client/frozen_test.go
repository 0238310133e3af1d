package client_test

import (
	"context"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/testenv"
)

// freezable is a node that succeeds in everything until it is frozen.
type freezable struct {
	url      string
	frozen   atomic.Bool
	requests atomic.Int32 // that have reached it, without probes
}

// newFreezable starts one. onWork, unless nil, is called when a request arrives that is no probe.
func newFreezable(t *testing.T, onWork func(*freezable)) *freezable {
	n, ended := &freezable{}, make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodHead {
			if n.requests.Add(1); onWork != nil {
				onWork(n)
			}
		}
		switch {
		case n.frozen.Load():
			<-ended
		case r.URL.Path == "/cluster/resync":
			io.WriteString(w, `{"step":"done"}`)
		case r.Method == http.MethodDelete && r.URL.Path == "/users":
			io.WriteString(w, `{"users":[{}]}`)
		case r.URL.Path == "/users/lookup/expiries":
			io.WriteString(w, `{"expiries":[0]}`)
		case r.URL.Path == "/users/lookup/segments":
			io.WriteString(w, `{"bits":"AA=="}`)
		default:
			io.WriteString(w, "null\n")
		}
	}))
	t.Cleanup(func() { close(ended); server.Close() })
	n.url = server.URL
	return n
}

func freeze(n *freezable) { n.frozen.Store(true) }

// callMethod calls a method of the client with arguments that make it send a request.
func callMethod(ctx context.Context, c *client.Client, name string) error {
	method := reflect.ValueOf(c).MethodByName(name)
	member := client.Membership{ID: "u1", Segment: "a"}
	removal := client.Change{Membership: member, Remove: true}
	members := []client.Membership{member}
	samples := []any{ctx, "a", []string{"a"}, member, removal, members, slices.Values(members), slices.Values([]client.Change{removal})}
	var args []reflect.Value
	for in := range method.Type().Ins() {
		arg := reflect.Zero(in)
		if i := slices.IndexFunc(samples, func(s any) bool { return reflect.TypeOf(s).AssignableTo(in) }); i >= 0 {
			arg = reflect.ValueOf(samples[i])
		}
		args = append(args, arg)
	}
	if method.Type().IsVariadic() {
		args = args[:len(args)-1]
	}
	results := method.Call(args)
	if stream, ok := results[0].Interface().(io.Closer); ok {
		stream.Close()
	}
	if members, ok := results[0].Interface().(iter.Seq2[string, error]); ok {
		for _, err := range members {
			return err
		}
	}
	if pages, ok := results[0].Interface().(iter.Seq2[client.ChangesPage, error]); ok {
		for _, err := range pages {
			return err
		}
	}
	err, _ := results[len(results)-1].Interface().(error)
	return err
}

// The deadline is shorter than an attempt may take. The calls run at once, since they only wait.
func TestNoCallIsDefeatedByAFrozenNode(t *testing.T) {
	testenv.Timed(t)
	repeatable := []string{"Put", "PutAll", "Replace", "BeginUpload"}
	others := []string{"Write", "WriteAll", "WriteHeld", "Delete", "Erase", "EraseAll", "Suppress", "Unsuppress", "Empty", "Join", "Leave", "Drain", "Undrain", "Set", "SetDroppingHistory", "Split", "Dismiss", "Resync", "PlanResync", "SaveAudience", "DeleteAudience", "Watch", "Unwatch"}
	var calls sync.WaitGroup
	defer calls.Wait()
	for method := range reflect.TypeFor[*client.Client]().Methods() {
		name := method.Name
		if name == "Close" || name == "Settle" || name == "ResumeUpload" || name == "NewWriter" { // they send nothing
			continue
		}
		try := func(when string, options client.Options, first *freezable, wantSent bool) {
			second := newFreezable(t, nil)
			c := newClient(t, options, first.url, second.url)
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				err := callMethod(ctx, c, name)
				if sent := first.requests.Load() > 0; err != nil || second.requests.Load() != 1 || sent != wantSent {
					t.Errorf("%s, frozen %s: %v; sent to the frozen node: %v, to the other: %d", name, when, err, sent, second.requests.Load())
				}
			})
		}
		before, options := newFreezable(t, nil), client.Options{}
		freeze(before)
		try("before", options, before, !slices.Contains(repeatable, name) && !slices.Contains(others, name))
		if slices.Contains(others, name) {
			options.RetriesMax = 1
		}
		try("during the call", options, newFreezable(t, freeze), true)
	}
}

func TestOutcomesWithAFrozenNode(t *testing.T) {
	testenv.Timed(t)
	member := client.Membership{ID: "u1", Segment: "a"}
	options := client.Options{AttemptTimeout: 2 * time.Second}
	t.Run("a removal is not sent to a node that has just answered and frozen", func(t *testing.T) {
		t.Parallel()
		first := newFreezable(t, nil)
		c := newClient(t, options, first.url, newFreezable(t, nil).url)
		if _, err := c.Put(t.Context(), member); err != nil {
			t.Fatal(err)
		}
		freeze(first)
		if _, err := c.Erase(t.Context(), "u1"); err != nil || first.requests.Load() > 1 {
			t.Errorf("%v; the frozen node has %d requests", err, first.requests.Load())
		}
	})
	t.Run("a removal is not repeated unasked", func(t *testing.T) {
		t.Parallel()
		second := newFreezable(t, nil)
		c := newClient(t, options, newFreezable(t, freeze).url, second.url)
		requireOutcome(t, callMethod(t.Context(), c, "WriteAll"), client.ErrUnknown)
		if second.requests.Load() > 0 {
			t.Error("it was repeated")
		}
	})
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) }))
	t.Cleanup(refusing.Close)
	t.Run("the next node's refusal does not hide a put that was sent", func(t *testing.T) {
		t.Parallel()
		_, err := newClient(t, options, newFreezable(t, freeze).url, refusing.URL).Put(t.Context(), member)
		requireOutcome(t, err, client.ErrUnknown)
	})
	t.Run("a put that was not sent is not applied", func(t *testing.T) {
		t.Parallel()
		first := newFreezable(t, nil)
		freeze(first)
		_, err := newClient(t, options, first.url, refusing.URL).Put(t.Context(), member)
		requireOutcome(t, err, client.ErrNotApplied)
	})
	t.Run("a resync that was sent may yet run", func(t *testing.T) {
		t.Parallel()
		_, err := newClient(t, options, newFreezable(t, freeze).url).Resync(t.Context(), false, nil)
		requireOutcome(t, err, client.ErrUnknown)
	})
}

// The node answers once it has been probed twice, which is later than a frozen one is given up.
func TestALongCallIsNotTakenForAFrozenNode(t *testing.T) {
	testenv.Timed(t)
	probes := make(chan struct{}, 2)
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead {
			probes <- struct{}{}
			return
		}
		for range cap(probes) {
			select {
			case <-probes:
			case <-r.Context().Done():
			}
		}
		io.WriteString(w, `{"usersCount":7}`)
	}))
	defer slow.Close()
	c := newClient(t, client.Options{Transport: &http.Transport{MaxConnsPerHost: 1}}, slow.URL, newFreezable(t, nil).url)
	if n, err := c.Count(t.Context(), "a"); n != 7 || err != nil {
		t.Errorf("%d, %v; want the first node's 7", n, err)
	}
}
