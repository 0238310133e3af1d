package api

import (
	"maps"
	"strings"
	"testing"

	"headcount/internal/access"
)

// withTokens gives a server a token of each role, and one with all roles for titles that begin with ads-. It
// returns their headers by name.
func (s *served) withTokens() map[string]string {
	headers := map[string]string{"none": "Accept: */*", "wrong": "Authorization: Bearer hc_WRONG"}
	var tokens []access.Token
	for name, roles := range map[string]access.Roles{"read": access.Read, "add": access.Add, "write": access.Write, "operate": access.Operate, "monitor": access.Monitor, "members": access.Members, "curate": access.Curate, "ads": access.All | access.Members} {
		token, secret := access.NewToken(name, roles, map[string]string{"ads": "ads-"}[name])
		tokens, headers[name] = append(tokens, token), "Authorization: Bearer "+secret
	}
	s.SetPolicy(Policy{Tokens: access.NewTokens(tokens...)})
	return headers
}

func TestEveryRouteWithEveryToken(t *testing.T) {
	s := serve(t, newTown(), Options{})
	headers := s.withTokens()
	tried := map[*route]bool{}
	for _, c := range []struct{ request, body, allowed string }{
		{"POST /users", `{"ID":"secret-user","segment":"news"}`, "add write"},
		{"POST /users", `{"ID":"secret-user","segment":"ads-1"}`, "add write ads"},
		{"POST /users", `[{"ID":"u2","segment":"news","remove":true}]`, "write"},
		{"POST /users?strict=true", `[{"ID":"u2","segment":"ads-1"},{"ID":"u2","segment":"news"}]`, "add write"},
		{"POST /users", `{"ID":"u2","segment":"news","remove":true}`, "write"},
		{"POST /users?order_by=at", `{"ID":"u2","segment":"news","remove":true,"at":1}`, "write"},
		{"POST /users?upload=00000000000003", `{"ID":"u2","segment":"news"}`, "write"},
		{"GET /segments/count?format=prometheus", "", "read ads"},
		{"GET /audiences?format=prometheus", "", "read ads"},
		{"GET /segments/count", "", "read ads"},
		{"GET /segments/count?at=1760000100&limit=5", "", "read ads"},
		{"GET /segments?search=s", "", "read ads"},
		{"GET /segments?format=csv", "", "read ads"},
		{"GET /history", "", "read ads"},
		{"GET /history?prefix=ads-1", "", "read ads"},
		{"GET /history?prefix=news", "", "read"},
		{"GET /segments/news/count", "", "read"},
		{"GET /segments/ads%2D1/count", "", "read ads"},
		{"GET /segments/news/forecast", "", "read"},
		{"GET /segments/news/history", "", "read"},
		{"GET /segments/overlap?titles=ads-1,news", "", "read"},
		{"GET /segments/overlap?titles=ads-1,ads-2", "", "read ads"},
		{"GET /segments/count?prefix=n&after=a", "", "read ads"},
		{"GET /audience/count?q=ads-1+AND+NOT+news", "", "read"},
		{"GET /audience/count?q=ads-1+OR+ads-2", "", "read ads"},
		{"POST /audience/count", `{"q":"ads-1 OR \"\\u006eews\""}`, "read"},
		{"POST /audience/count", `{"q":"ads-1"}`, "read ads"},
		{"GET /audience/segments?q=news", "", "read"},
		{"GET /audience/segments?q=ads-1", "", "read ads"},
		{"POST /audience/segments", `{"q":"ads-1 AND news"}`, "read"},
		{"POST /audience/segments", `{"q":"ads-1"}`, "read ads"},
		{"GET /users/secret-user", "", "read ads"},
		{"GET /users/secret-user/segments/news", "", "read"},
		{"GET /users/secret-user/segments/ads-1", "", "read ads"},
		{"POST /users/lookup/audiences", `{"ID":"secret-user"}`, "read ads"},
		{"POST /users/lookup", `{"IDs":["secret-user"]}`, "read ads"},
		{"GET /audiences", "", "read ads"},
		{"GET /users/secret-user/audiences", "", "read ads"},
		{"GET /audiences/news", "", "read"},
		{"GET /audiences/ads-a", "", "read ads"},
		{"GET /audiences/news/count", "", "read"},
		{"GET /audiences/ads-a/count", "", "read ads"},
		{"GET /audiences/news/history", "", "read"},
		{"GET /audiences/ads-a/history", "", "read ads"},
		{"GET /audiences/news/users", "", "members"},
		{"GET /audiences/ads-a/users", "", "members ads"},
		{"PUT /audiences/news", `{"q":"ads-1"}`, "write curate"},
		{"PUT /audiences/ads-a", `{"q":"ads-1"}`, "write curate ads"},
		{"DELETE /audiences/news", "", "write curate"},
		{"DELETE /audiences/ads-a", "", "write curate ads"},
		{"PUT /audiences/ads-a", `{"q":"ads-1 OR news"}`, "write curate"},
		{"GET /segments/news/users", "", "members"},
		{"GET /segments/ads-1/users?after=secret-user", "", "members ads"},
		{"GET /audience/users?q=ads-1+AND+NOT+news", "", "members"},
		{"POST /audience/users", `{"q":"ads-1"}`, "members ads"},
		{"DELETE /users/secret-user/segments/news", "", "write"},
		{"DELETE /users/secret-user/segments/ads-1", "", "write ads"},
		{"DELETE /users/secret-user", "", "write"},
		{"DELETE /users", `{"IDs":["secret-user"]}`, "write"},
		{"POST /users/lookup/expiries", `{"IDs":["secret-user"],"titles":["ads-1"]}`, "read ads"},
		{"POST /users/lookup/expiries", `{"IDs":["secret-user","secret-user"],"titles":["ads-1","news"]}`, "read"},
		{"POST /users/lookup/segments", `{"IDs":["secret-user"],"q":"ads-1 OR ads-x* AND SAMPLE(1%, news)","horizon":60}`, "read ads"},
		{"POST /users/lookup/segments", `{"IDs":["secret-user"],"q":"ads-1 AND NOT a*","horizon":60}`, "read"},
		{"POST /users/lookup/segments", `{"IDs":["secret-user"],"q":"ads-1 OR news","horizon":60}`, "read"},
		{"POST /users/lookup/rows", `{"IDs":["secret-user"]}`, "write"},
		{"POST /users/lookup/all", `{"ID":"secret-user"}`, "members"},
		{"POST /cluster/unsuppress", `{"ID":"secret-user"}`, "operate"},
		{"GET /token", "", "read add write curate members monitor operate ads"},
		{"DELETE /segments/news", "", "write"},
		{"DELETE /segments/ads-1", "", "write ads"},
		{"POST /segments/ads-1/replace", `{"with":"news"}`, "write"},
		{"POST /segments/news/replace", `{"with":"ads-1"}`, "write"},
		{"POST /segments/ads-1/replace", `{"with":"ads-2"}`, "write ads"},
		{"POST /copy/pending", `{"segments":["ads-1","ads-*"],"horizon":60}`, "read ads"},
		{"POST /copy/pending", `{"segments":["ads-1","*"],"horizon":60}`, "read"},
		{"POST /audience/replaced", `{"q":"ads-1"}`, "read ads"},
		{"POST /audience/replaced", `{"q":"ads-1 OR news"}`, "read"},
		{"GET /copy", "", "read write members ads"},
		{"GET /changes", "", "members ads"},
		{"GET /changes?segment=ads-1&segment=news", "", "members"},
		{"POST /uploads", `{"kind":"replace","segments":["ads-1"]}`, "write ads"},
		{"POST /uploads", `{"kind":"replace","segments":["ads-1","news"]}`, "write"},
		{"POST /uploads/00000000000003", `{}`, "write ads"},
		{"POST /uploads/00000000000003", `{"segments":["news"]}`, "write"},
		{"GET /uploads/00000000000003", "", "write ads"},
		{"POST /uploads/00000000000003/end", "", "write ads"},
		{"POST /segments/news/replace?upload=00000000000003", `{"memberships":0}`, "write"},
		{"GET /watches", "", "read ads"},
		{"GET /segments/news/watch", "", "read"},
		{"GET /segments/ads-1/watch", "", "read ads"},
		{"PUT /segments/news/watch", "", "write curate"},
		{"PUT /segments/ads-1/watch", "", "write curate ads"},
		{"DELETE /segments/news/watch", "", "write curate"},
		{"DELETE /segments/ads-1/watch", "", "write curate ads"},
		{"GET /cluster", "", "monitor operate ads"},
		{"POST /cluster/join", `{"id":"n4","address":"n4:8010"}`, "operate"},
		{"POST /cluster/leave", `{"id":"n4"}`, "operate"},
		{"POST /cluster/split", `{"shards":2}`, "operate"},
		{"POST /cluster/settings", `{"key":"tick.schedule","value":"@daily"}`, "operate"},
		{"GET /cluster/backup", "", "operate"},
		{"POST /cluster/resync", `{}`, "operate"},
		{"POST /cluster/census", `{"cursors":"1,2"}`, "operate"},
		{"POST /cluster/drain", `{"id":"n2"}`, "operate"},
		{"POST /cluster/undrain", `{"id":"n2"}`, "operate"},
		{"POST /cluster/dismiss", `{"code":"postgres-gap"}`, "operate"},
		{"GET /metrics", "", "monitor operate ads"},
		{"GET /openapi.json", "", "read add write curate members monitor operate ads"},
		{"GET /console", "", "none wrong read add write curate members monitor operate ads"},
		{"GET /console/main.js", "", "none wrong read add write curate members monitor operate ads"},
		{"GET /healthz", "", "none wrong read add write curate members monitor operate ads"},
		{"GET /readyz", "", "none wrong read add write curate members monitor operate ads"},
		{"GET /readyz/full", "", "none wrong read add write curate members monitor operate ads"},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		tried[s.routes.find([]byte(method), []byte(target)).route] = true
		for name, header := range headers {
			t.Run(c.request+" as "+name, func(t *testing.T) {
				s.town.saves("news", "ads-1").saves("ads-a", "ads-1")
				before, logged := s.town.snapshot(), s.log.String()
				got := s.do(t, method, target, c.body, header)
				if strings.Contains(c.allowed, name) {
					if got.status > 204 || name == "ads" && target != "/openapi.json" && strings.Contains(got.body, "news") {
						t.Errorf("%v", got)
					}
					return
				}
				status, words := 403, "lacks the role"
				switch name {
				case "none", "wrong":
					status, words = 401, "send the header Authorization: Bearer"
				case "ads":
					words = `begin with "ads-"`
				case "add":
					words = "role"
				}
				if p := got.problem(t, status); !strings.Contains(p.Detail, words) || !maps.Equal(before, s.town.snapshot()) {
					t.Errorf("%v, want %q and no change", got, words)
				}
				if line := strings.TrimPrefix(s.log.String(), logged); strings.Count(line, "action=refused") != 1 {
					t.Errorf("logged: %s", line)
				}
			})
		}
	}
	if len(tried) != len(s.routes.served) {
		t.Errorf("%d of %d routes were tried: add a request for each new route to the table of this test", len(tried), len(s.routes.served))
	}
	log := s.log.String()
	for _, line := range []string{"erase token=write address=127.0.0.1:", "empty token=ads", "save-audience token=ads", "delete-audience token=write", "members token=members", "changes token=members", "watch token=ads", "unwatch token=write", "replace token=write", "join token=operate", "leave token=operate", "set token=operate", "backup token=operate", "resync token=operate", "dismiss token=operate", "unsuppress token=operate", "remove token=write"} {
		if !strings.Contains(log, "msg=audit action="+line) {
			t.Errorf("the log lacks %q", line)
		}
	}
	if strings.Contains(log, "secret-user") || strings.Contains(log, "hc_") {
		t.Errorf("the log has a user or a token: %s", log)
	}
}

func TestTheRoleAddRemovesNothingInBulk(t *testing.T) {
	s := serve(t, newTown(), Options{})
	var got bulkDocument
	s.do(t, "POST", "/users", `[{"ID":"u1","segment":"a"},{"ID":"u1","segments":["a"],"remove":true}]`, s.withTokens()["add"]).decode(t, &got)
	if got.Created != 1 || got.Rejected != 1 || got.Rejections[0].Record != 2 || len(s.town.snapshot()) != 1 || !strings.Contains(s.log.String(), "action=refused") {
		t.Errorf("%+v, %v, %s", got, s.town.snapshot(), s.log)
	}
}

func TestBulkBodyThatMixesTitles(t *testing.T) {
	s := serve(t, newTown(), Options{})
	var got bulkDocument
	s.do(t, "POST", "/users", `{"ID":"u1","segment":"ads-1"}`+"\n"+`{"ID":"u1","segment":"news"}`, asNDJSON, s.withTokens()["ads"]).decode(t, &got)
	if got.Created != 1 || got.Rejected != 1 || got.Rejections[0].Record != 2 || len(s.town.snapshot()) != 1 || !strings.Contains(s.log.String(), "action=refused") {
		t.Errorf("%+v, %v, %s", got, s.town.snapshot(), s.log)
	}
}

func TestPagesOfOtherSites(t *testing.T) {
	s := serve(t, newTown(), Options{})
	s.SetPolicy(Policy{Origins: []string{"https://dash.example"}})
	for headers, allowed := range map[string]bool{
		"Host: localhost|Origin: https://other.example":                                false,
		"Host: localhost|Origin: null":                                                 false,
		"Host: localhost:8000|Origin: http://localhost:3000":                           false,
		"Host: localhost|Sec-Fetch-Site: cross-site":                                   false,
		"Host: localhost|Sec-Fetch-Site: same-site":                                    false,
		"Host: rebound.example|Origin: http://rebound.example":                         false,
		"Host: rebound.example|User-Agent: Mozilla/5.0":                                false,
		"Host: rebound.example|User-Agent: set by the page|Accept-Language: ":          false,
		"Host: [::1]:8000|Origin: http://[::1]:8000":                                   true,
		"Host: localhost|Sec-Fetch-Site: none":                                         true,
		"Host: localhost|Origin: https://dash.example|Sec-Fetch-Site: cross-site":      true,
		"Host: dash.example|Sec-Fetch-Site: same-origin":                               true,
		"Host: proxy.example|User-Agent: curl/8":                                       true,
		"Host: proxy.example|User-Agent: node|Accept-Language: *|Sec-Fetch-Mode: cors": true,
	} {
		for _, text := range []string{requestText("GET", "/segments/count", ""), requestText("POST", "/users", `{"ID":"u1","segment":"s"}`)} {
			got := s.raw(t, "GET", strings.Replace(text, "Host: headcount", strings.ReplaceAll(headers, "|", "\r\n"), 1))
			shared := got.header.Get("Access-Control-Allow-Origin") != ""
			if allowed && got.status > 201 || !allowed && got.status != 403 || shared != strings.Contains(headers, "https://dash") {
				t.Errorf("%.4s with %s: %v", text, headers, got)
			}
		}
	}
	s.SetPolicy(Policy{Origins: []string{"https://dash.example"}, Tokens: access.NewTokens()})
	if got := s.do(t, "OPTIONS", "/users", "", "Origin: https://dash.example"); got.status != 204 || !strings.Contains(got.header.Get("Access-Control-Allow-Headers"), "Authorization") {
		t.Errorf("a preflight request: %v", got)
	}
}
