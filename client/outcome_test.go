package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/client/clienttest"
)

// requireOutcome wants an error that matches this outcome and not the other, in one
// line.
func requireOutcome(t *testing.T, err, want error) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error, want %q", want)
	}
	for _, outcome := range []error{client.ErrNotApplied, client.ErrUnknown} {
		if got := errors.Is(err, outcome); got != (outcome == want) {
			t.Errorf("error %q: matches %q: %v", err, outcome, got)
		}
	}
	if strings.Contains(err.Error(), "\n") {
		t.Errorf("error of several lines: %q", err)
	}
}

// internal/testenv/manual tests what the clients of all languages share, against real nodes.

func TestOnlyAWriterRepeatsAfter500(t *testing.T) {
	server := clienttest.New(t)
	server.FailNext(clienttest.Fault{Status: 500})
	_, err := newClient(t, client.Options{RetriesMax: 5}, server.URL).Put(t.Context(), client.Membership{ID: "u1", Segment: "sports"})
	requireOutcome(t, err, client.ErrUnknown)
}

func TestTheProblemIsFound(t *testing.T) {
	server := clienttest.New(t)
	server.FailNext(clienttest.Fault{Status: 503, Detail: "the outbox is full:\nbring PostgreSQL back", RetryAfter: "7"})
	_, err := newClient(t, client.Options{}, server.URL).Put(t.Context(), client.Membership{ID: "u1", Segment: "sports"})
	requireOutcome(t, err, client.ErrNotApplied)
	var problem *client.Problem
	if !errors.As(err, &problem) {
		t.Fatalf("no problem in %v", err)
	}
	want := client.Problem{Status: 503, Detail: "the outbox is full: bring PostgreSQL back", RetryAfter: 7 * time.Second}
	if *problem != want {
		t.Errorf("%+v, want %+v", *problem, want)
	}
}

func TestTheErrorOfAReadHasNoOutcome(t *testing.T) {
	server := clienttest.New(t)
	server.FailNext(clienttest.Fault{Status: 504})
	_, err := newClient(t, client.Options{}, server.URL).Counts(t.Context())
	requireOutcome(t, err, nil)
}

func TestNoWaitThatCannotHelp(t *testing.T) {
	put := func(ctx context.Context, options client.Options) {
		t.Helper()
		server := clienttest.New(t)
		server.FailNext(clienttest.Fault{Status: 503, RetryAfter: "3600"})
		_, err := newClient(t, options, server.URL).Put(ctx, client.Membership{ID: "u1", Segment: "sports"})
		requireOutcome(t, err, client.ErrNotApplied)
		if n := len(server.Requests()); n != 1 {
			t.Errorf("%d requests, want 1", n)
		}
	}
	put(t.Context(), client.Options{RetriesMax: 1, RetryWaitMax: time.Minute})

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	put(ctx, client.Options{RetriesMax: 1, RetryWaitMax: 24 * time.Hour})
}

func TestTheNextURLIsAsked(t *testing.T) {
	busy, well := clienttest.New(t), clienttest.New(t)
	busy.FailNext(clienttest.Fault{Status: 503, RetryAfter: "60"})
	c := newClient(t, client.Options{}, deadURL(t), busy.URL, well.URL)
	for _, id := range []string{"u1", "u2"} {
		if _, err := c.Put(t.Context(), client.Membership{ID: id, Segment: "sports"}); err != nil {
			t.Fatal(err)
		}
	}
	if len(busy.Requests()) != 1 || well.Memberships() != 2 {
		t.Errorf("the busy node was asked %d times, the well one holds %d memberships; want 1 and 2",
			len(busy.Requests()), well.Memberships())
	}
}

func TestAReadGoesOnToTheNextURLAfter504(t *testing.T) {
	slow := clienttest.New(t)
	slow.FailNext(clienttest.Fault{Status: 504})
	if _, err := newClient(t, client.Options{}, slow.URL, clienttest.New(t).URL).Counts(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestInvalidUTF8IsNotSentAsAnotherName(t *testing.T) {
	server := clienttest.New(t)
	c := newClient(t, client.Options{}, server.URL)
	_, err := c.Put(t.Context(), client.Membership{ID: "u\xff", Segment: "sports"})
	requireOutcome(t, err, client.ErrNotApplied)
	if n := len(server.Requests()); n != 0 {
		t.Errorf("%d requests were sent", n)
	}
}

// A node answers 401 before it reads a body, or when the token is revoked in the middle of it.
func TestARefusedTokenSaysWhetherRecordsWereApplied(t *testing.T) {
	for counts, want := range map[string]error{``: client.ErrNotApplied, `,"created":0`: client.ErrNotApplied, `,"renewed":1`: client.ErrUnknown} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, `{"type":"urn:headcount:problem:unauthorized","detail":"use another token"`+counts+`}`, http.StatusUnauthorized)
		}))
		defer server.Close()
		_, err := newClient(t, client.Options{}, server.URL).PutAll(t.Context(), slices.Values([]client.Membership{{ID: "u1", Segment: "a"}, {ID: "u2", Segment: "a"}}))
		requireOutcome(t, err, want)
	}
}

func TestFollowEndsAtAnUntrustedCertificate(t *testing.T) {
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()
	o := client.Options{RetriesMax: 2, Waiting: func(err error, _ time.Duration) { t.Fatalf("it tries again after %v", err) }}
	for _, err := range newClient(t, o, untrusted.URL, untrusted.URL).Follow(t.Context(), client.ChangesQuery{}) {
		if err == nil || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("following: %v", err)
		}
	}
}

func TestNodesThatAgreeAreQuotedOnce(t *testing.T) {
	var urls []string
	for _, detail := range []string{"it is down", "it is down", "it is slow"} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprintf(w, `{"type":"urn:headcount:problem:stale","status":503,"detail":%q}`, detail)
		}))
		defer node.Close()
		urls = append(urls, node.URL)
	}
	c, err := client.New(client.Options{}, urls...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Counts(t.Context()); strings.Count(fmt.Sprint(err), "it is down") != 1 || !strings.Contains(fmt.Sprint(err), "it is slow") {
		t.Error(err)
	}
}
