package api

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/api/internal/problem"
	"headcount/internal/audience"
	"headcount/node"
)

// agingTown is a town that tells one age when it is first asked, and then the age of counts as of a fixed moment.
type agingTown struct {
	*town
	first time.Duration
	asOf  time.Time
	wait  time.Duration // after the first age was told, as for a read that waits for a shard
	asked atomic.Bool
}

func (a *agingTown) Age(now time.Time) time.Duration {
	if a.asked.Swap(true) {
		return now.Sub(a.asOf)
	}
	time.Sleep(a.wait)
	return a.first
}

func (a *agingTown) UserAge([]byte) time.Duration { return a.Age(time.Now()) }

func (a *agingTown) answer(method, target, body string) *fasthttp.Response {
	contentType := ""
	if body != "" {
		contentType = "application/json"
	}
	ctx := prepared(method, target, contentType, body)
	New(a, a.town, Options{}.withDefaults()).serve(ctx)
	return &ctx.Response
}

func TestAReadIsAsOldAsTheCountsThatCameWhileItWaited(t *testing.T) {
	type request struct{ method, path, body string }
	var requests []request
	for _, path := range freshReads {
		requests = append(requests, request{"GET", path, ""})
	}
	for path, body := range questions {
		requests = append(requests, request{"POST", path, body})
	}
	for _, r := range requests {
		r.path = withParameter(r.path, "consistency=local")
		synctest.Test(t, func(t *testing.T) {
			answer := func(target string) *fasthttp.Response {
				service := &agingTown{town: newTown(), asOf: time.Now().Add(-time.Minute), wait: 8 * time.Second}
				return service.answer(r.method, target, r.body)
			}
			if got := answer(r.path); got.StatusCode() != 200 || string(got.Header.Peek(headerAge)) != "60" {
				t.Errorf("%s %s: %v, want 200 and the age 60", r.method, r.path, got)
			}
			got := answer(withParameter(r.path, "max_age=59"))
			if got.StatusCode() != 503 || !bytes.Contains(got.Body(), []byte(problem.URN+"stale")) || got.Header.Peek("Content-Disposition") != nil {
				t.Errorf("%s %s with max_age=59: %v, want the problem stale", r.method, r.path, got)
			}
		})
	}
}

func TestTheWaitOfAReadDoesNotAddToItsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const age = 3 * time.Second
		service := &agingTown{town: newTown(), first: age, asOf: time.Now().Add(-age), wait: 8 * time.Second}
		got := service.answer("GET", "/segments/a/count?max_age=3", "")
		if got.StatusCode() != 200 || string(got.Header.Peek(headerAge)) != "3" {
			t.Errorf("%v, want 200 and the age 3", got)
		}
	})
}

func newlyOld(town *town) *agingTown {
	return &agingTown{town: town, asOf: time.Now().Add(-time.Minute)}
}

func TestALateRefusalHasNoHeaderOfTheDiscardedReply(t *testing.T) {
	const origin = "https://dash.example"
	counts := make(map[string]int)
	for i := range 100 { // enough to be compressed
		counts[fmt.Sprint("segment-", i)] = 1
	}
	answer := func(target string) *fasthttp.Response {
		service := newlyOld(newTown().people(counts))
		server := New(service, service.town, Options{Now: service.clock}.withDefaults())
		server.SetPolicy(Policy{Origins: []string{origin}})
		ctx := prepared("GET", target, "", "")
		ctx.Request.Header.Set("Accept-Encoding", "gzip")
		ctx.Request.Header.Set("Origin", origin)
		server.serve(ctx)
		return &ctx.Response
	}
	if got := answer("/segments/count"); string(got.Header.ContentEncoding()) != "gzip" || got.Header.Peek("ETag") == nil {
		t.Fatalf("the reply lacks the headers to be dropped: %v", &got.Header)
	}
	got := answer("/segments/count?max_age=5")
	if got.StatusCode() != 503 || len(got.Header.ContentEncoding()) > 0 || got.Header.Peek("ETag") != nil {
		t.Errorf("%v, want a plain 503", got)
	}
	if string(got.Header.Peek("Access-Control-Allow-Origin")) != origin || got.Header.Peek(headerAge) == nil {
		t.Errorf("%v, want an age that the page may read", got)
	}
}

// watchedBackup notes that its backup was closed.
type watchedBackup struct {
	*agingTown
	io.Reader
	closed bool
}

func (w *watchedBackup) Backup(node.Read) (io.ReadCloser, error) { return w, nil }

func (w *watchedBackup) Close() error {
	w.closed = true
	return nil
}

func TestALateRefusalClosesTheDiscardedStream(t *testing.T) {
	service := &watchedBackup{agingTown: newlyOld(newTown()), Reader: strings.NewReader("backup")}
	ctx := prepared("GET", "/cluster/backup?max_age=5", "", "")
	New(service, service.town, Options{}.withDefaults()).serve(ctx)
	if !service.closed || ctx.Response.StatusCode() != 503 {
		t.Errorf("closed: %t, %v", service.closed, &ctx.Response)
	}
}

func TestAListOfMembersIsNotRefusedLate(t *testing.T) {
	service := newlyOld(newTown().members(60, map[string]string{"a": "u1"}))
	server := New(service, service.town, Options{Now: service.clock}.withDefaults())
	server.SetPolicy(Policy{MemberLists: true})
	ctx := prepared("GET", "/segments/a/users?max_age=1h", "", "")
	service.asOf = time.Now().Add(-2 * time.Hour)
	if server.serve(ctx); ctx.Response.StatusCode() != 200 {
		t.Errorf("%v, want the list", &ctx.Response)
	}
}

// agingShard is an agingTown in which only the shard of the user "old" gets old.
type agingShard struct{ *agingTown }

func (agingShard) UserAge(id []byte) time.Duration {
	if string(id) == "old" {
		return time.Minute
	}
	return 0
}

func TestALookupIsRefusedLateOnlyForItsOwnShards(t *testing.T) {
	for id, want := range map[string]int{"old": 503, "fresh": 200} {
		for _, ctx := range []*fasthttp.RequestCtx{
			prepared("GET", "/users/"+id+"?consistency=local&max_age=5", "", ""),
			prepared("POST", "/users/lookup?consistency=local&max_age=5", "application/json", `{"IDs":["`+id+`"]}`),
		} {
			service := agingShard{newlyOld(newTown())}
			if New(service, service.town, Options{}.withDefaults()).serve(ctx); ctx.Response.StatusCode() != want {
				t.Errorf("%s for %s: %v, want %d", ctx.RequestURI(), id, &ctx.Response, want)
			}
		}
	}
}

// agingScan is a town whose counts get a minute old while an audience is counted.
type agingScan struct{ *town }

func (a agingScan) Audience(ctx context.Context, r node.Read, e audience.Expr, at int64, rank bool) (node.Audience, error) {
	a.age = time.Minute
	return a.town.Audience(ctx, r, e, at, rank)
}

func TestASavedCountIsAsOfTheCountsThatWereScanned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		town := newTown().saves("new", "x")
		ctx := prepared("GET", "/audiences/new/count", "", "")
		New(agingScan{town}, town, Options{Now: town.clock}.withDefaults()).serve(ctx)
		if want := fmt.Sprintf(`"asOf":%d`, town.clock().Unix()-60); !bytes.Contains(ctx.Response.Body(), []byte(want)) {
			t.Errorf("%v, want %s", &ctx.Response, want)
		}
	})
}

func withParameter(path, parameter string) string {
	if strings.Contains(path, "?") {
		return path + "&" + parameter
	}
	return path + "?" + parameter
}
