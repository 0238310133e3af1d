package api

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/api/internal/problem"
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
		synctest.Test(t, func(t *testing.T) {
			answer := func(target string) *fasthttp.Response {
				service := &agingTown{town: newTown(), asOf: time.Now().Add(-time.Minute), wait: 8 * time.Second}
				return service.answer(r.method, target, r.body)
			}
			if got := answer(r.path); got.StatusCode() != 200 || string(got.Header.Peek(headerAge)) != "60" {
				t.Errorf("%s %s: %v, want 200 and the age 60", r.method, r.path, got)
			}
			got := answer(withMaxAge(r.path, "59"))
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

func withMaxAge(path, seconds string) string {
	if strings.Contains(path, "?") {
		return path + "&max_age=" + seconds
	}
	return path + "?max_age=" + seconds
}
