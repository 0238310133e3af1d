package api

import (
	"net/url"
	"slices"
	"testing"

	"headcount/api/internal/decode"
	"headcount/internal/testenv/corpus"
)

func TestARouteMayBeAddedAnywhere(t *testing.T) {
	added := route{method: "GET", pattern: "/added/{name}"}
	for at := range len(servedRoutes()) + 1 {
		routes := newRouteTable(slices.Insert(servedRoutes(), at, added))
		for request, want := range map[[2]string]*route{
			{"GET", "/added/a"}:        &routes.served[at],
			{"POST", "/users"}:         routes.write,
			{"GET", "/segments/count"}: routes.counts,
			{"PUT", "/added/a"}:        routes.unknownMethod,
			{"GET", "/added"}:          routes.unknownPath,
		} {
			if got := routes.find([]byte(request[0]), []byte(request[1])).route; got != want {
				t.Errorf("added at %d: %s goes to %s, want %s", at, request, got.pattern, want.pattern)
			}
		}
	}
}

func TestNoRouteHidesAnother(t *testing.T) {
	routes := newRouteTable(servedRoutes())
	for _, r := range routes.served {
		if got := routes.find([]byte(r.method), []byte(r.pattern)).route; got.number != r.number {
			t.Errorf("%s %s goes to %s: put it before that, or raise routePartsMax", r.method, r.pattern, got.pattern)
		}
	}
}

// Any two names, escaped as a client does it, reach the route as they were.
func FuzzNamesInPaths(f *testing.F) {
	f.Add("u1", "sports")
	f.Add("a/b?c#d", "..")
	f.Add("%2F", "é ")
	routes := newRouteTable(servedRoutes())
	f.Fuzz(func(t *testing.T, id, title string) {
		if id == "" || title == "" {
			t.Skip()
		}
		for _, origin := range []string{"", "http://headcount:8000"} {
			uri := origin + "/users/" + url.PathEscape(id) + "/segments/" + url.PathEscape(title) + "?a=/b"
			got := routes.find([]byte("DELETE"), []byte(uri))
			if got.route.pattern != "/users/{ID}/segments/{title}" || string(got.query) != "a=/b" {
				t.Fatalf("%s: %+v", uri, got)
			}
			for i, want := range []string{id, title} {
				if name, ok := decode.UnescapePath(nil, got.params[i]); !ok || string(name) != want {
					t.Fatalf("%s: name %d is %q, want %q", uri, i, name, want)
				}
			}
		}
	})
}

// No target is too odd to be answered.
func FuzzTarget(f *testing.F) {
	for _, seed := range []string{"", "*", "/", "//", "/users/", "http://", "http://h", "/users?", "/a/b/c/d/e", "://x/users"} {
		f.Add("GET", seed)
	}
	routes := newRouteTable(servedRoutes())
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, method, uri string) {
		got := routes.find([]byte(method), []byte(uri))
		if got.route == nil || got.route == routes.malformed {
			t.Fatalf("%s %q: %+v", method, uri, got)
		}
		if got.route == routes.unknownMethod && got.allow == "" {
			t.Fatalf("%s %q: nothing is allowed", method, uri)
		}
	})
}
