package client_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"headcount/client"
	"headcount/client/clienttest"
)

// internal/testenv/manual tests what the writers of all languages share, against real nodes.

func newWriter(t *testing.T, c *client.Client, o client.WriterOptions) *client.Writer {
	t.Helper()
	if o.Failed == nil {
		o.Failed = func(c client.Change, err error) { t.Errorf("%+v: %v", c, err) }
	}
	w, err := c.NewWriter(o)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// Each goroutine has users of its own, and a plain map of what it has written.
func TestAWriterEqualsAPlainMap(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	c := newClient(t, client.Options{}, clienttest.New(t).URL)
	w := newWriter(t, c, client.WriterOptions{Interval: time.Millisecond, RecordsMax: 1 + int(seed%200)})
	soon := client.At(time.Now().Add(time.Hour))
	var writing sync.WaitGroup
	for number := range uint64(4) {
		writing.Go(func() {
			random, want := rand.New(rand.NewPCG(seed, number)), map[string]client.UnixSeconds{}
			for step := 1; step <= 1000; step++ {
				m := client.Membership{ID: fmt.Sprint(number, "-", random.IntN(5)), Segment: "a"}
				if random.IntN(10) == 0 {
					w.Write(t.Context(), client.Change{Membership: m, Remove: true})
					want[m.ID] = 0
				} else {
					m.Expiry = soon + client.UnixSeconds(random.IntN(10_000))
					w.Add(t.Context(), m)
					want[m.ID] = max(want[m.ID], m.Expiry)
				}
				if step%50 != 0 {
					continue
				}
				if _, err := w.Flush(t.Context()); err != nil {
					t.Error(err)
				}
				for id, expiry := range want {
					if got, _, err := c.Member(t.Context(), id, "a"); err != nil || got != expiry {
						t.Errorf("after step %d, %s ends at %d (%v), want %d", step, id, got, err, expiry)
					}
				}
			}
		})
	}
	writing.Wait()
	if err := w.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestAWriterFoldsRenewalsButNoFarExpiry(t *testing.T) {
	server := clienttest.New(t)
	server.FailNext(clienttest.Fault{Status: 401}) // so that the batch is reported
	var got []client.UnixSeconds
	w := newWriter(t, newClient(t, client.Options{}, server.URL), client.WriterOptions{
		Interval: time.Hour, Failed: func(c client.Change, _ error) { got = append(got, c.Expiry) },
	})
	for _, expiry := range []client.UnixSeconds{1_800_000_000, 1_800_000_020, 1_800_000_040, 1_800_000_060_000} {
		w.Add(t.Context(), client.Membership{ID: "u1", Segment: "a", Expiry: expiry})
	}
	if err := w.Close(t.Context()); err != nil || fmt.Sprint(got) != "[1800000040 1800000060000]" {
		t.Errorf("the batch had %v, %v", got, err)
	}
}

func TestAFullWriterWaitsNoLongerThanTheContext(t *testing.T) {
	failures := make(chan error, 2)
	w := newWriter(t, newClient(t, client.Options{}, newFreezable(t, freeze).url), client.WriterOptions{
		RecordsMax: 1, Failed: func(_ client.Change, err error) { failures <- err },
	})
	soon, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	w.Add(soon, client.Membership{ID: "u1", Segment: "a"})
	w.Add(soon, client.Membership{ID: "u2", Segment: "a"})
	if err := <-failures; !errors.Is(err, client.ErrDropped) || !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("the second change: %v", err)
	}
	if _, err := w.Flush(soon); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Flush: %v", err)
	}
	if err := w.Close(soon); !errors.Is(err, context.DeadlineExceeded) || len(failures) != 1 {
		t.Errorf("Close: %v, with %d changes reported", err, len(failures))
	}
}

func TestALifetimeIsRoundedUpAndSent(t *testing.T) {
	server := clienttest.New(t)
	c := newClient(t, client.Options{ExactExpiries: true}, server.URL)
	before := client.At(time.Now())
	if _, err := c.Put(t.Context(), client.Membership{ID: "u1", Segment: "a", Lifetime: client.For(time.Hour - time.Millisecond)}); err != nil {
		t.Fatal(err)
	}
	if expiry, _, err := c.Member(t.Context(), "u1", "a"); err != nil || expiry < before+3600 || expiry > client.At(time.Now())+3600 {
		t.Errorf("it ends %d seconds from now, %v", expiry-before, err)
	}
	if got := server.Requests()[0].Header.Get("Headcount-Exact"); got != "true" {
		t.Errorf("Headcount-Exact is %q", got)
	}
}
