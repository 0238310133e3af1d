package api

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every route is asked with and without a token, from no page, from a listed one and from another.
func TestWhatCachesAreTold(t *testing.T) {
	town := newTown()
	town.panicking = "jinx"
	s := serve(t, town, Options{})
	admin := s.withTokens()["ads"]
	policy := *s.policy.Load()
	policy.Origins = []string{"https://dash.example"}
	for _, token := range policy.Tokens {
		token.Prefix = ""
	}
	s.SetPolicy(policy)

	requests := []string{"HEAD /users/u1", "PUT /users/u1", "GET /users/u1/", "GET /users/%zz", "DELETE /users/jinx", "OPTIONS /users/u1"}
	for _, r := range s.routes.served {
		requests = append(requests, r.method+" "+regexp.MustCompile(`\{\w+\}`).ReplaceAllString(r.pattern, "x"))
	}
	bodies := map[string]string{"/users": `{"ID":"u1","segment":"x"}`, "/users/lookup": `{"IDs":["u1"]}`}
	for _, request := range requests {
		method, path, _ := strings.Cut(request, " ")
		for _, origin := range []string{"Accept: */*", "Origin: https://dash.example", "Origin: https://other.example"} {
			if request == "POST /users" && origin == "Accept: */*" {
				continue // as on the fast path
			}
			for _, token := range []string{admin, "Accept: */*"} {
				got := s.do(t, method, path, bodies[path], origin, token)
				if vary := got.header.Values("Vary"); len(vary) != 1 || !slices.Contains(strings.Split(vary[0], ", "), "Origin") {
					t.Errorf("%s with %s: Vary is %q", request, origin, vary)
				}
				private := strings.Contains(path, "/users") || path == "/changes" || path == "/token" || strings.HasPrefix(path, "/cluster") || got.status >= 400
				if control := got.header.Get("Cache-Control"); (control == "no-store") != private && method != "OPTIONS" {
					t.Errorf("%s with %s: %d with Cache-Control %q", request, origin, got.status, control)
				}
			}
		}
	}
	if got := s.do(t, "GET", "/segments/count", "", admin, "If-None-Match: *"); got.status != 304 || got.header.Get("Vary") != "Accept-Encoding, Origin" {
		t.Errorf("a validation: %v", got)
	}
}

func TestMalformedRequestsLeaveNoID(t *testing.T) {
	s := serve(t, newTown(), Options{})
	requests := []string{
		"GET /users/secret-user and more HTTP/1.1\r\nHost: h\r\n\r\n",
		"GET /healthz HTTP/1.1\r\nHost: h\r\nReferer /users/secret-user\r\n\r\n",
		"POST /users HTTP/1.1\r\nHost: h\r\n{\"ID\":\"secret-user\"}\r\n\r\n",
		"POST /users HTTP/1.1\r\n secret-user\r\n\r\n",
	}
	for _, request := range requests {
		if got := s.raw(t, "GET", request); got.status != 400 || got.header.Get("Cache-Control") != "no-store" {
			t.Errorf("%q: %v", request, got)
		}
	}
	waitFor(t, "each is logged", func() bool { return strings.Count(s.log.String(), "http server") == len(requests) })
	if log := s.log.String(); strings.Contains(log, "secret-user") {
		t.Errorf("the log has a user's ID: %s", log)
	}
}
