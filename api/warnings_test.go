package api

import (
	"fmt"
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

func TestHeadersStayWithinWhatProxiesPass(t *testing.T) {
	const nginxBytesMax = 4096
	s := serve(t, newTown(), Options{})
	s.SetPolicy(Policy{MemberLists: true})
	for _, letter := range []string{"x", "я", "𠀀"} {
		var titles []string
		for i := range 15 {
			titles = append(titles, fmt.Sprint(strings.Repeat(letter, 126/len(letter)), i))
		}
		body := fmt.Sprintf(`{"q":%q}`, strings.Join(titles, " OR "))
		for _, request := range [][3]string{
			{"PUT", fmt.Sprint("/audiences/fans", len(letter)), body},
			{"POST", "/audience/users", body},
			{"GET", "/segments/" + url.PathEscape(titles[0]) + "/users"},
		} {
			got := s.do(t, request[0], request[1], request[2])
			var header strings.Builder
			got.header.Write(&header)
			warning, err := strconv.Unquote(got.header.Get(headerWarning))
			if got.status > 201 || header.Len() > nginxBytesMax/2 || err != nil || !strings.Contains(warning, titles[0]) || strings.HasSuffix(warning, "...") != (request[2] != "") {
				t.Errorf("%s %s: %d with %d bytes of headers, and the warning %q: %v", request[0], request[1], got.status, header.Len(), warning, err)
			}
			if request[0] == "PUT" && !strings.Contains(got.body, titles[14]+`\" has no members`) {
				t.Errorf("the body lacks the whole warning: %s", got.body)
			}
		}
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
