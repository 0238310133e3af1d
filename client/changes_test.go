package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"headcount/client"
)

func TestFollowKeepsItsPlaceThroughFailures(t *testing.T) {
	steps := []struct {
		after, wait string
		status      int // 0: the reply breaks off
		body        string
	}{
		{"now", "0", 200, `{"next":"1"}`},
		{"1", "10", 200, `{"next":"1"}`},
		{"1", "10", 503, `{"type":"urn:headcount:problem:busy"}`},
		{"1", "10", 502, `<html>`},
		{"1", "10", 0, `{"next":"9"`},
		{"1", "10", 200, `{"changes":[{"id":"2","time":7,"ID":"u1","segment":"a+b","change":"left","reason":"expired"}],"next":"2","more":true}`},
		{"2", "10", 200, `{"next":"3"}`},
		{"3", "10", 410, `{"type":"urn:headcount:problem:gone"}`},
	}
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		step := steps[min(int(asked.Add(1)), len(steps))-1]
		if want := "after=" + step.after + "&limit=5&segment=a%2Bb&segment=c&wait=" + step.wait; r.URL.RawQuery != want {
			t.Errorf("asked %s, want %s", r.URL.RawQuery, want)
		}
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(max(step.status, 200))
		io.WriteString(w, step.body)
		if w.(http.Flusher).Flush(); step.status == 0 {
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	got := ""
	c := newClient(t, client.Options{RetryWaitMax: 1, Waiting: func(error, time.Duration) { got += "waits\n" }}, server.URL)
	for page, err := range c.Follow(t.Context(), client.ChangesQuery{After: client.CursorNow, Segments: []string{"a+b", "c"}, Limit: 5}) {
		got += fmt.Sprintln(page.Changes, page.Next, errors.Is(err, client.ErrGone))
	}
	if got != "[] 1 false\nwaits\nwaits\nwaits\n[{2 7 u1 a+b left expired}] 2 false\n[] 3 false\n[]  true\n" {
		t.Error(got)
	}
}

func TestFollowEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := newClient(t, client.Options{Waiting: func(error, time.Duration) { cancel() }}, deadURL(t))
	if err := callMethod(ctx, c, "Follow"); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestAWaitExtendsTheAttempt(t *testing.T) {
	c := newClient(t, client.Options{AttemptTimeout: 1}, newFreezable(t, nil).url) // no reply could meet this timeout
	if _, err := c.Changes(t.Context(), client.ChangesQuery{Wait: time.Minute}); err != nil {
		t.Error(err)
	}
}
