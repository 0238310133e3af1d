package api

import (
	"net/url"
	"testing"

	"headcount/internal/corpus"
)

func FuzzUnescapePath(f *testing.F) {
	for _, seed := range []string{"", "u1", "a%2Fb", "%", "%4", "%zz", "100%25", "a+b", "%c3%A9", "%00", "é"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		want, err := url.PathUnescape(raw)
		got, ok := unescapePath([]byte("kept"), []byte(raw))
		if ok != (err == nil) || (ok && string(got) != "kept"+want) {
			t.Fatalf("%q: %q, %v, want %q, %v", raw, got, ok, want, err)
		}
	})
}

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
				if name, ok := unescapePath(nil, got.params[i]); !ok || string(name) != want {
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
