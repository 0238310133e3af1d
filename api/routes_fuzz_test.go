package api

import (
	"net/url"
	"testing"

	"headcount/api/internal/decode"
	"headcount/internal/corpus"
)

// Any two names, escaped as a client does it, reach the route as they were.
func FuzzNamesInPaths(f *testing.F) {
	f.Add("u1", "sports")
	f.Add("a/b?c#d", "..")
	f.Add("%2F", "é ")
	routes := newRouteTable()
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
	routes := newRouteTable()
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
