package api

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"runtime"
	"testing"
	"time"

	"headcount/api/internal/problem"
	"headcount/node"
	"headcount/pg/feed"
)

// The work for a client ends when the client disconnects, also where fasthttp counts
// the connections of an IP address and so wraps them.
func TestOverlapEndsWhenTheClientDisconnects(t *testing.T) {
	t.Parallel()
	for _, perIP := range []int{0, 100} {
		town := newTown()
		began, ended := make(chan struct{}, 1), make(chan error, 1) // one overlap each
		town.overlapping = func(ctx context.Context) error {
			began <- struct{}{}
			select {
			case <-ctx.Done():
			case <-time.After(testTimeout):
			}
			ended <- ctx.Err()
			return &node.Busy{Reason: "given up"}
		}
		s := serve(t, town, Options{ConnectionsPerIPMax: perIP})
		conn := s.dial(t)
		io.WriteString(conn, requestText("GET", "/segments/overlap?titles=a,b", ""))
		<-began
		select {
		case err := <-ended:
			t.Fatalf("ended under a client that waits: %v", err)
		case <-time.After(200 * time.Millisecond): // looked at, and the client is there
		}
		conn.Close()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("%d connections per IP: the work went on: %v", perIP, err)
		}
		s.alive(t)
	}
}

func TestOverlapAnswersAClientThatWaits(t *testing.T) {
	t.Parallel()
	town := newTown()
	town.overlapping = func(ctx context.Context) error {
		select {
		case <-ctx.Done():
			return errors.New("given up")
		case <-time.After(200 * time.Millisecond): // the slow work itself
			return &node.Busy{RetryAfter: 3 * time.Second, Reason: "two overlaps already"}
		}
	}
	s := serve(t, town, Options{})
	conn := s.dial(t)
	defer conn.Close()
	replies := bufio.NewReader(conn)
	for range 2 { // the connection is whole afterwards
		io.WriteString(conn, requestText("GET", "/segments/overlap?titles=a,b", ""))
		got := readReply(t, replies, "GET")
		if p := got.problem(t, 503); p.Type != problem.URN+"busy" || got.header.Get("Retry-After") != "3" {
			t.Errorf("%v", got)
		}
	}
}

// A client of TLS sends an alert before it closes, which nobody reads during the request.
func TestAPollEndsWhenAClientOfTLSDisconnects(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs POLLRDHUP")
	}
	town, waiting := newTown(), make(chan context.Context)
	town.polling = func(ctx context.Context, _ feed.Query) {
		waiting <- ctx
		<-t.Context().Done()
	}
	s := serveTLS(t, town)
	s.SetPolicy(Policy{MemberLists: true})
	conn := s.connect(t, &tls.Config{})
	io.WriteString(conn, requestText("GET", "/changes?wait=60", ""))
	ctx := <-waiting
	conn.Close()
	waitFor(t, "the poll ends", func() bool { return ctx.Err() != nil })
}
