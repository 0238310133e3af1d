package importer

import (
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headcount/client"
)

// An import that waits says why: not at once, and not all the time.
func TestImportTellsWhyItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		w := output{to: &out}
		for range 100 { // as long as a full outbox asks for
			w.waits(errors.New("the outbox is full"), time.Second)
			time.Sleep(time.Second)
		}
		if told := strings.Count(out.String(), "waiting: the outbox is full\n"); told != 2 {
			t.Errorf("%d lines in 100 seconds, want 2:\n%s", told, out.String())
		}
		w.goesOn()
		w.waits(errors.New("an election"), time.Second)
		if strings.Contains(out.String(), "election") {
			t.Error("told of a moment's wait")
		}
	})
}

// An import of a wrong URL ends, and does not wait for a cluster that never was.
func TestAnImportEndsIfNobodyHasEverAnswered(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	url := "http://" + listener.Addr().String()
	retries := importRetriesMax
	ask := func(wait time.Duration) error {
		headcount, err := client.New(client.Options{RetriesMax: retries}, url)
		if err != nil {
			t.Fatal(err)
		}
		defer headcount.Close()
		return firstAnswer(t.Context(), headcount, wait)
	}
	if err := ask(50 * time.Millisecond); err == nil || !strings.Contains(err.Error(), "no node has answered") {
		t.Errorf("a node that says nothing: %v", err)
	}

	listener.Close() // with the request that was given up, which would take a reply
	if listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	url = "http://" + listener.Addr().String()
	replies := make(chan int, 3)
	replies <- http.StatusBadGateway         // of nginx, whose nodes are still starting
	replies <- http.StatusServiceUnavailable // of HAProxy
	replies <- http.StatusForbidden
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(<-replies) })}
	go func() { _ = server.Serve(listener) }()
	defer server.Close()
	if err := ask(time.Minute); err != nil || len(replies) > 0 {
		t.Errorf("a proxy that keeps the cluster from clients: %v, %d replies are left", err, len(replies))
	}
	server.Close()
	retries = 1 // an attempt that the deadline cuts off would name that instead
	if err := ask(time.Minute); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("nobody listens: %v", err)
	}
}
