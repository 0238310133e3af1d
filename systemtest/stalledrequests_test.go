package systemtest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// largeRequest is a request whose reply has at least replyKiB, with the data of [storeLargeReplies]. With 0, it may be refused.
type largeRequest struct {
	target, body string
	replyKiB     int
}

// largestRequests returns, for each operation of the API, the requests with the largest replies. None changes what another needs.
func largestRequests() map[string][]largeRequest {
	const upload, noNode = "/uploads/00000000000003", `{"id":"n9"}`
	small := func(target, body string) []largeRequest { return []largeRequest{{target, body, 0}} }
	large := func(target, body string, replyKiB int) []largeRequest {
		return []largeRequest{{target, body, replyKiB}}
	}
	list := func(target, body string) []largeRequest {
		return []largeRequest{{target + "limit=10000", body, 1200}, {target + "format=ndjson", body, 2500}}
	}
	users, nobody := jsonOf(map[string]any{"IDs": formatEach("u%d", 1000)}), jsonOf(map[string]any{"IDs": formatEach("nobody%d", 20)})
	return map[string][]largeRequest{
		"GET /segments/count": {
			{"/segments/count", "", 7000},
			{"/segments/count?format=prometheus", "", 7000},
			{"/segments/count?after=", "", 7000},
			{fmt.Sprint("/segments/count?at=", time.Now().Add(24*time.Hour).Unix()), "", 7000},
		},
		"GET /segments":               {{"/segments?limit=1000", "", 90}, {"/segments?format=csv", "", 5000}},
		"GET /audience/segments":      large("/audience/segments?q=wide&limit=100000", "", 1500),
		"POST /audience/segments":     large("/audience/segments?limit=100000", `{"q":"wide"}`, 1500),
		"POST /users/lookup":          large("/users/lookup", users, 8000),
		"POST /users/lookup/expiries": large("/users/lookup/expiries", jsonOf(map[string]any{"IDs": formatEach("u%d", 10_000), "titles": slices.Repeat([]string{"vip"}, 10_000)}), 15),
		"POST /users/lookup/segments": large("/users/lookup/segments", jsonOf(map[string]any{"IDs": formatEach("u%d", 10_000), "q": strings.Join(formatEach("s%d", 256), " OR "), "horizon": 0}), 800),
		"GET /users/{ID}":             large("/users/wide", "", 1500),
		"POST /users/lookup/all":      large("/users/lookup/all", `{"ID":"wide"}`, 1500),
		"GET /audiences":              large("/audiences", "", 300),
		"GET /segments/{title}/users": list("/segments/vip/users?", ""),
		"GET /audience/users":         list("/audience/users?q=vip&", ""),
		"POST /audience/users":        list("/audience/users?", `{"q":"vip"}`),
		"GET /audiences/{name}/users": list("/audiences/a0/users?", ""),
		"GET /changes":                append(list("/changes?", ""), largeRequest{"/changes?after=now&wait=1", "", 0}),
		"POST /copy/pending":          large("/copy/pending", jsonOf(map[string]any{"segments": formatEach(longTitle, 1000), "horizon": 0}), 100),
		"POST /cluster/census":        large("/cluster/census", `{"cursors":""}`, 5000),
		"GET /cluster/backup":         large("/cluster/backup", "", 1000),
		"GET /openapi.json":           large("/openapi.json", "", 200),
		"GET /metrics":                large("/metrics", "", 10),
		"GET /console/{file}":         large("/console/uplot.min.js", "", 40),

		"POST /users":                         small("/users", `[{"ID":"ann","segment":"a"}]`),
		"GET /segments/overlap":               small("/segments/overlap?titles=vip,wide", ""),
		"GET /segments/{title}/count":         small("/segments/vip/count", ""),
		"GET /segments/{title}/forecast":      small("/segments/vip/forecast?step=1h", ""),
		"GET /history":                        small("/history", ""), // [TestTheHistoryOfAllSegmentsStaysWithinTheReserve] has the ticks for a large one
		"GET /segments/{title}/history":       small("/segments/vip/history", ""),
		"DELETE /segments/{title}":            small("/segments/none", ""),
		"POST /segments/{title}/replace":      small("/segments/none/replace", `{"with":"none"}`),
		"GET /audience/count":                 small("/audience/count?q=wide", ""),
		"POST /audience/count":                small("/audience/count", `{"q":"wide"}`),
		"POST /users/lookup/audiences":        small("/users/lookup/audiences", `{"ID":"u1"}`),
		"POST /users/lookup/rows":             small("/users/lookup/rows", nobody),
		"GET /users/{ID}/audiences":           small("/users/u1/audiences", ""),
		"GET /users/{ID}/segments/{title}":    small("/users/u1/segments/vip", ""),
		"DELETE /users":                       small("/users", nobody),
		"DELETE /users/{ID}":                  small("/users/nobody", ""),
		"DELETE /users/{ID}/segments/{title}": small("/users/nobody/segments/vip", ""),
		"GET /audiences/{name}":               small("/audiences/a0", ""),
		"PUT /audiences/{name}":               small("/audiences/none", `{"q":"("}`),
		"DELETE /audiences/{name}":            small("/audiences/none", ""),
		"GET /audiences/{name}/count":         small("/audiences/a0/count", ""),
		"GET /audiences/{name}/history":       small("/audiences/a0/history", ""),
		"POST /audience/replaced":             small("/audience/replaced", `{"q":"vip"}`),
		"POST /uploads":                       small("/uploads", `{"kind":"none"}`),
		"POST /uploads/{upload}":              small(upload, `{}`),
		"GET /uploads/{upload}":               small(upload, ""),
		"POST /uploads/{upload}/end":          small(upload+"/end", ""),
		"GET /copy":                           small("/copy", ""),
		"GET /watches":                        small("/watches", ""),
		"GET /segments/{title}/watch":         small("/segments/none/watch", ""),
		"PUT /segments/{title}/watch":         small("/segments/vip/watch", ""),
		"DELETE /segments/{title}/watch":      small("/segments/none/watch", ""),
		"GET /cluster":                        small("/cluster", ""),
		"POST /cluster/join":                  small("/cluster/join", noNode),
		"POST /cluster/leave":                 small("/cluster/leave", noNode),
		"POST /cluster/drain":                 small("/cluster/drain", noNode),
		"POST /cluster/undrain":               small("/cluster/undrain", noNode),
		"POST /cluster/split":                 small("/cluster/split", `{}`),
		"POST /cluster/settings":              small("/cluster/settings", `{}`),
		"POST /cluster/resync":                small("/cluster/resync", `{"dryRun":true}`),
		"POST /cluster/dismiss":               small("/cluster/dismiss", `{"code":"none"}`),
		"POST /cluster/unsuppress":            small("/cluster/unsuppress", `{"ID":"nobody"}`),
		"GET /token":                          small("/token", ""),
		"GET /healthz":                        small("/healthz", ""),
		"GET /readyz":                         small("/readyz", ""),
		"GET /readyz/full":                    small("/readyz/full", ""),
		"GET /console":                        small("/console", ""),
	}
}

const longTitle = "partner/interests/in-market/category-%06d/last-30-days"

// storeLargeReplies writes 99,000 segments, 1,000 users in 90 segments each, a user in 20,000, a watched segment of 20,000 long
// IDs, and 400 saved audiences.
func storeLargeReplies(t *testing.T, n *harness.Node) {
	send := func(method, path string, body any) {
		t.Helper()
		r := harness.Request{Method: method, URL: n.Base + path}
		if body != nil {
			r.Body = []byte(jsonOf(body))
		}
		harness.Eventually(t, 2*time.Minute, method+" "+path, func() error {
			got, err := harness.SendWithin(t.Context(), time.Minute, r)
			if err == nil && got.Status >= 300 {
				err = fmt.Errorf("%v", got)
			}
			return err
		})
	}
	type record struct {
		ID       string
		Segments []string `json:"segments"`
	}
	titles := formatEach(longTitle, 99_000)
	var crowd, typical, vip []record
	for i := 0; i < len(titles); i += 1000 {
		id := "wide"
		if i >= 20_000 {
			id = fmt.Sprint("other", i)
		}
		crowd = append(crowd, record{id, titles[i : i+1000]})
	}
	for _, id := range formatEach("u%d", 1000) {
		typical = append(typical, record{id, titles[:90]})
	}
	for _, id := range formatEach("%0128d", 20_000) {
		vip = append(vip, record{id, []string{"vip"}})
	}
	send("PUT", "/segments/vip/watch", nil)
	for _, records := range [][]record{crowd, typical, vip, {{"wide", []string{"wide"}}}} {
		send("POST", "/users", records)
	}
	for _, name := range formatEach("a%d", 400) {
		send("PUT", "/audiences/"+name, map[string]string{"q": "vip", "description": strings.Repeat("d", 1000)})
	}
}

// formatEach formats the numbers from 0 to count-1.
func formatEach(format string, count int) (texts []string) {
	for i := range count {
		texts = append(texts, fmt.Sprintf(format, i))
	}
	return texts
}

func jsonOf(value any) string {
	text, _ := json.Marshal(value) // of strings, numbers, maps and lists
	return string(text)
}
