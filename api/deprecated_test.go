package api

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/api/internal/problem"
)

func TestDeprecatedHandlerWorksInAnotherServer(t *testing.T) {
	town, ln := newTown(), listen(t)
	other := &fasthttp.Server{Handler: town.server().Handler(), StreamRequestBody: true}
	done := make(chan error, 1)
	go func() { done <- other.Serve(ln) }()
	s := &served{address: ln.Addr().String()}

	if r := s.do(t, "POST", "/users", `{"ID":"ann","segment":"sports"}`); r.status != 201 {
		t.Errorf("posting: %v", r)
	}
	if r := s.do(t, "GET", "/segments/count", ""); r.body != `[{"title":"sports","usersCount":1}]` {
		t.Errorf("counting: %v", r)
	}
	s.do(t, "POST", "/users", "no JSON").problem(t, 400)
	if err := errors.Join(other.Shutdown(), <-done); err != nil {
		t.Error(err)
	}
}

func TestDeprecatedErrServerClosed(t *testing.T) {
	s := newTown().server()
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(listen(t)); !errors.Is(err, ErrServerClosed) {
		t.Errorf("serving after a shutdown: %v", err)
	}
}

func TestDeprecatedChunkBoundsHold(t *testing.T) {
	s := serve(t, newTown(), Options{})
	var body strings.Builder
	for i := range ChunkRecordsMax + 1 {
		fmt.Fprintf(&body, "{\"ID\":\"u%d\",\"segment\":\"sports\"}\n", i)
	}
	r := s.do(t, "POST", "/users", body.String(), "Content-Type: application/x-ndjson")
	if sizes := s.town.chunkSizes(); r.status != 200 || body.Len() > ChunkBytesMax || !slices.Equal(sizes, []int{ChunkRecordsMax, 1}) {
		t.Errorf("%d bytes came in chunks of %v records: %v", body.Len(), sizes, r)
	}
}

func TestDeprecatedOutcomesDecideTheReply(t *testing.T) {
	type request struct {
		op                   Op
		method, target, body string
	}
	post := request{OpPut, "POST", "/users", `{"ID":"ann","segment":"sports"}`}
	bulk := request{OpPut, "POST", "/users", "[" + post.body + "]"}
	remove := request{OpDelete, "DELETE", "/users/ann/segments/sports", ""}
	erase := request{OpErase, "DELETE", "/users/ann", ""}
	for _, c := range []struct {
		request
		outcome Outcome
		want    string
	}{
		{post, Created, `"created"`},
		{post, Renewed, `"renewed"`},
		{post, Unchanged, `"unchanged"`},
		{post, Expired, `"expired"`},
		{remove, Deleted, `"deleted"`},
		{remove, Absent, `"absent"`},
		{erase, Erased, `"erased"`},
		{post, SegmentsFull, "problem:segments-full"},
		{bulk, OutboxFull, "problem:outbox-full"},
		{bulk, NotApplied, "problem:not-applied"},
		{bulk, Unknown, "problem:outcome-unknown"},
	} {
		town := newTown()
		town.refuse = func(w Write) (Outcome, error) {
			if w.Op != c.op || string(w.ID) != "ann" {
				t.Errorf("%v asked for %+v", c.request, w)
			}
			return c.outcome, nil
		}
		if r := serve(t, town, Options{}).do(t, c.method, c.target, c.body); !strings.Contains(r.body, c.want) {
			t.Errorf("%v: %v, want %s", c.request, r, c.want)
		}
	}
}

func TestDeprecatedFailuresDecideTheReply(t *testing.T) {
	for _, c := range []struct {
		kind                FailureKind
		status              int
		problem, retryAfter string
	}{
		{NotAppliedFailure, 503, "not-applied", "7"},
		{UnknownFailure, 504, "outcome-unknown", ""},
		{StaleFailure, 503, "stale", ""},
		{Refused, 409, "refused", ""},
		{NotFoundFailure, 404, "not-found", ""},
		{BadRequest, 400, "bad-request", ""},
		{BusyFailure, 503, "busy", "7"},
		{0, 500, "internal", ""},
	} {
		town := newTown()
		town.readErr = &Failure{Kind: c.kind, RetryAfter: 7 * time.Second, Detail: "the reason"}
		r := serve(t, town, Options{}).do(t, "GET", "/users/ann", "")
		p := r.problem(t, c.status)
		if p.Type != problem.URN+c.problem || c.kind != 0 && !strings.Contains(p.Detail, "the reason") {
			t.Errorf("kind %d: %v, want %s with the reason", c.kind, r, c.problem)
		}
		if c.retryAfter != "" && r.header.Get("Retry-After") != c.retryAfter {
			t.Errorf("kind %d: %v, want Retry-After: %s", c.kind, r, c.retryAfter)
		}
		if got, want := town.readErr.Error(), p.Title+": the reason"; got != want {
			t.Errorf("kind %d says %q, want %q", c.kind, got, want)
		}
	}
}

func TestDeprecatedVersion(t *testing.T) {
	const text = "0:1042,3:77"
	v, err := ParseVersion([]byte(text))
	if want := []ShardIndex{{Shard: 0, Index: 1042}, {Shard: 3, Index: 77}}; err != nil || !slices.Equal(v, want) || v.String() != text {
		t.Errorf("%s was read as %v, %v", text, v, err)
	}
	if v, err := ParseVersion([]byte("3:77,0:1042")); err == nil {
		t.Errorf("shards in descending order were read as %v", v)
	}
}
