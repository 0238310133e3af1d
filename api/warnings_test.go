package api

import (
	"net/url"
	"strconv"
	"strings"
	"testing"
)

func TestRepliesWarnOfTitlesWithoutMembers(t *testing.T) {
	s := serve(t, newTown().saves("fans", "full"), Options{})
	s.SetPolicy(Policy{MemberLists: true})
	for title, want := range map[string]string{"full": "", "ful": `the segment "ful" has no members`, "fans": "is a saved audience", "a AND b": "looks like an expression"} {
		inURL := strings.NewReplacer("TITLE", url.PathEscape(title))
		for request, alwaysInBody := range map[string]bool{
			"GET /segments/TITLE/count": false, "GET /segments/TITLE/forecast": false, "GET /segments/TITLE/history": false,
			"GET /segments/overlap?titles=full2&titles=TITLE": false, "GET /audience/count?q=%22TITLE%22": false,
			"GET /segments/TITLE/users": false, "GET /audience/users?q=full2+OR+%22TITLE%22": true,
			"GET /users/u2/segments/TITLE": false, "DELETE /users/u2/segments/TITLE": false, "DELETE /segments/TITLE": false,
			"PUT /segments/TITLE/watch": true,
		} {
			s.do(t, "POST", "/users", `{"ID":"u1","segments":["full","full2"]}`)
			method, target, _ := strings.Cut(inURL.Replace(request), " ")
			got := s.do(t, method, target, "")
			warning, _ := strconv.Unquote(got.header.Get(headerWarning))
			inBody := want != "" && (alwaysInBody || title != "ful")
			if got.status > 201 || !strings.Contains(warning, want) || (warning == "") != (want == "") || strings.Contains(got.body, `"warning":`) != inBody {
				t.Errorf("%s %s: %v, want %q, in the body: %v", method, target, got, want, inBody)
			}
		}
	}
	if got := s.do(t, "PUT", "/segments/ful/watch", "", s.withTokens()["write"]); got.status != 201 || strings.Contains(got.body, "members") {
		t.Errorf("a token that may not read has learnt a count: %v", got)
	}
}

func TestTheRootLeadsToTheConsole(t *testing.T) {
	s := serve(t, newTown(), Options{})
	s.withTokens()
	for path, want := range map[string]string{"/": "console", "/?a=b": "console", "/console/": "../console"} {
		if got := s.do(t, "GET", path, ""); got.status != 302 || got.header.Get("Location") != want {
			t.Errorf("%s: %v", path, got)
		}
	}
}
