package api

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/saved"
	"headcount/node"
)

// townSaved is the saved audiences of a town, under its lock.
type townSaved struct {
	revision    uint64
	definitions map[string]saved.Definition
	counts      map[string]saved.Count
	history     saved.History      // of each
	rivals      []saved.Definition // each is saved just before one change
}

func (s *townSaved) put(d saved.Definition, now int64) saved.Definition {
	s.revision++
	d.UpdatedAt, d.Created, d.Defined, d.Revision = now, s.revision, s.revision, s.revision
	if old, exists := s.definitions[d.Name]; exists {
		d.Created = old.Created
	}
	if s.definitions[d.Name] = d; d.Q == "" {
		delete(s.definitions, d.Name)
	}
	return d
}

func (t *town) saves(name, q string) *town {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.saved.put(saved.Definition{Name: name, Q: q}, t.now.Unix())
	return t
}

func (t *town) SavedAudiences(r node.Read, _ string) (*saved.Catalog, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	byName := func(a, b saved.Definition) int { return strings.Compare(a.Name, b.Name) }
	return saved.NewCatalog(t.mu.saved.revision, slices.SortedFunc(maps.Values(t.mu.saved.definitions), byName)), t.read(r)
}

func (t *town) SavedCount(a *saved.Audience) (saved.Count, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c, counted := t.mu.saved.counts[a.Name]
	return c, counted
}

func (t *town) SavedHistory(r node.Read, _ *saved.Audience, from, to int64) (saved.History, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, outside := t.mu.saved.history, func(at int64) bool { return at < from || at > to }
	h.Points = slices.DeleteFunc(slices.Clone(h.Points), func(p saved.Point) bool { return outside(p.At) })
	h.Gaps = slices.DeleteFunc(slices.Clone(h.Gaps), outside)
	return h, t.read(r)
}

func (t *town) SaveAudience(d saved.Definition, was uint64) (saved.Definition, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := &t.mu.saved
	if len(s.rivals) > 0 {
		s.put(s.rivals[0], t.now.Unix())
		s.rivals = s.rivals[1:]
	}
	if s.definitions[d.Name].Revision != was {
		return d, &node.Refused{Reason: "another revision"}
	}
	return s.put(d, t.now.Unix()), nil
}

func (t *town) DeleteAudience(name string, was uint64) error {
	_, err := t.SaveAudience(saved.Definition{Name: name}, was)
	return err
}

// wants sends "METHOD target body", and checks the status and a part of the reply.
func (s *served) wants(t *testing.T, request string, status int, part string, headers ...string) reply {
	t.Helper()
	words := append(strings.SplitN(request, " ", 3), "")
	got := s.do(t, words[0], words[1], words[2], headers...)
	if got.status != status || !strings.Contains(got.body, part) {
		t.Errorf("%.200s %s: %v, want %d and %s", request, headers, got, status, part)
	}
	return got
}

func TestSavingWithPreconditions(t *testing.T) {
	s := serve(t, newTown(), Options{})
	const path, put = " /audiences/a%2F%22b", `PUT /audiences/a%2F%22b {"q":"x or y","description":"1\n2"}`
	const definition = `{"name":"a/\"b","q":"x or y","description":"1\u000a2","updatedAt":1760000000`
	s.wants(t, put, 412, "read it again", "If-Match: *")
	if !s.town.lastRead().Linearizable {
		t.Error("the change was judged by a local read")
	}
	first := s.wants(t, put, 201, definition+`,"warning":"the segment \"x\" has no members; `, "If-None-Match: *").header.Get("ETag")
	s.wants(t, put, 412, "already", "If-None-Match: *")
	s.wants(t, put, 412, "", "If-Match: ") // a variable that was not set
	s.wants(t, "GET"+path, 304, "", "If-None-Match: "+first)
	for _, form := range []string{`"%s"`, `W/"%s"`, `"%s-gzip"`, `"0", "%s"`, "\"0\"\r\nIf-Match: \"%s\""} {
		tag := s.wants(t, "GET"+path, 200, definition).header.Get("ETag")
		condition := "If-Match: " + fmt.Sprintf(form, strings.Trim(tag, `"`))
		s.wants(t, put, 200, definition, condition)
		s.wants(t, put, 412, "precondition-failed", condition)
	}
	s.wants(t, "DELETE"+path, 412, "", "If-Match: "+first)
	s.wants(t, "DELETE"+path, 204, "", "If-Match: *")
	s.wants(t, "DELETE"+path, 404, "")
	s.wants(t, "GET"+path, 404, "")
}

func TestWhatIsNotSaved(t *testing.T) {
	s := serve(t, newTown(), Options{})
	for request, words := range map[string]string{
		`a {}`: "q is missing", `a {"q":""}`: "the expression is empty", `a {"q":"x NOT y"}`: `"position":3`, `a {"q":"x","name":"a"}`: "unknown key",
		`.. {"q":"x"}`: "must not be", `%00 {"q":"x"}`: "control", `a {"q":"x","description":"` + "\xff\"}": "UTF-8",
		`a {"q":"x","description":"` + strings.Repeat("é", 513) + `"}`: "1024 bytes",
	} {
		s.wants(t, "PUT /audiences/"+request, 400, words)
	}
	const put = `PUT /audiences/a {"q":"x"}`
	s.wants(t, put, 403, "another site", "Origin: https://other.example")
	s.wants(t, put, 403, "another site", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document")
	s.wants(t, "GET /segments/a/users?format=csv", 403, "another site", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document")
	s.wants(t, `POST /audiences/a {"q":"x"}`, 405, "PUT") // all that a form can send
	s.wants(t, "OPTIONS /audiences/a", 403, "", "Origin: https://other.example")
	s.wants(t, "GET /audiences", 200, `{"audiences":[]}`)

	s.SetPolicy(Policy{Origins: []string{"https://dash.example"}})
	allowed := s.wants(t, "OPTIONS /audiences/a", 204, "", "Origin: https://dash.example").String()
	if !strings.Contains(allowed, "PUT") || !strings.Contains(allowed, "If-Match") {
		t.Errorf("a listed site cannot save: %s", allowed)
	}
	cutOff := newTown()
	cutOff.readErr = context.DeadlineExceeded
	serve(t, cutOff, Options{}).wants(t, put, 503, "not-applied")
}

func TestAChangeThatLosesARaceIsJudgedAgain(t *testing.T) {
	const put = `PUT /audiences/ads-a {"q":"ads-mine"}`
	for _, c := range []struct {
		request, header, rival string
		rivals, status         int
		stays                  string
	}{
		{put, "Accept: */*", "ads-2", 3, 200, "ads-mine"},
		{put, "Accept: */*", "", 1, 201, "ads-mine"},
		{put, "Accept: */*", "ads-2", changeAttemptsMax, 503, "ads-2"},
		{put, `If-Match: "1.1760000000"`, "ads-2", 1, 412, "ads-2"},
		{put, "Accept: */*", "news", 1, 403, "news"},
		{"DELETE /audiences/ads-a", "Accept: */*", "news", 1, 404, "news"},
	} {
		town := newTown().saves("ads-a", "ads-1")
		town.mu.saved.rivals = slices.Repeat([]saved.Definition{{Name: "ads-a", Q: c.rival}}, c.rivals)
		s := serve(t, town, Options{})
		as := s.withTokens()
		s.wants(t, c.request, c.status, "", c.header, as["ads"])
		s.wants(t, "GET /audiences/ads-a", 200, c.stays, as["read"])
	}
}

func TestASavedCountIsScannedOnlyWhenItMustBe(t *testing.T) {
	town := newTown().members(60, map[string]string{"x": "u1 u2"}).saves("kept", "x OR y").saves("new", "x OR y")
	town.age, town.mu.saved.counts = 3*time.Second, map[string]saved.Count{"kept": {Users: 7, AsOf: 1759999970}}
	s := serve(t, town, Options{})
	const kept, scanned = `"usersCount":7,"asOf":1759999970,"emptySegments":[]}`, `"usersCount":2,"asOf":1759999997,"emptySegments":["y"]}`
	for target, want := range map[string]string{
		"/kept/count": kept, "/kept/count?max_age=30": kept, "/kept/count?max_age=29": scanned, "/new/count": scanned,
		"/kept/count?consistency=linearizable": `"usersCount":2,"asOf":1760000000`, "/kept/count?at=1760000060": `"usersCount":0`,
		"": kept + `,{"name":"new","q":"x OR y","description":"","updatedAt":1760000000}]}`,
	} {
		s.wants(t, "GET /audiences"+target, 200, want)
	}
	s.wants(t, "GET /audiences/kept/count", 200, scanned, "Headcount-Min-Version: 0:1")
	s.wants(t, "GET /audiences/kept/count?at=1750000000", 400, "in the past")
}

func TestAPrefixHidesAudiences(t *testing.T) {
	town := newTown().members(60, map[string]string{"ads-1": "u1", "news": "u3"})
	s := serve(t, town.saves("ads-mixed", "ads-1 AND NOT news").saves("ads-own", "ads-1").saves("other", "ads-1"), Options{})
	as := s.withTokens()
	for _, request := range []string{"GET /audiences/%s", "GET /audiences/%s/count", "GET /audiences/%s/history", "GET /audiences/%s/users", "DELETE /audiences/%s"} {
		absent := s.wants(t, fmt.Sprintf(request, "ads-none"), 404, "", as["ads"])
		s.wants(t, fmt.Sprintf(request, "ads-mixed"), 404, absent.body, as["ads"])
	}
	s.wants(t, `PUT /audiences/ads-mixed {"q":"ads-1"}`, 403, "choose another", as["ads"])
	s.wants(t, "GET /audiences", 200, `[{"name":"ads-own","q":"ads-1","description":"","updatedAt":1760000000}]`, as["ads"])
	s.wants(t, "GET /users/u1/audiences", 200, `["ads-own"]`, as["ads"])
	s.wants(t, "GET /users/u1/audiences", 200, `["ads-mixed","ads-own","other"]`, as["read"])
	s.wants(t, "GET /users/u2/audiences", 200, `{"ID":"u2","audiences":[]}`, as["read"])
}

func TestAPrefixHidesTheHistoryOfEarlierExpressions(t *testing.T) {
	points := []saved.Point{
		{At: 1759999990, Count: saved.Count{Users: 1, AsOf: 1759999990, Empty: []string{"news"}}, Defined: 1},
		{At: 1760000010, Count: saved.Count{Users: 2, AsOf: 1760000011}, Defined: 2, Changed: true},
	}
	const earlier, present = `{"at":1759999990,"usersCount":1,"emptySegments":["news"]}`, `{"at":1760000010,"usersCount":2,"countedAt":1760000011,"changed":true}`
	for i, want := range []struct{ all, own string }{{earlier, ""}, {earlier + "," + present, present}} {
		town := newTown().saves("ads-a", "ads-1 OR news").saves("ads-a", "ads-1")
		town.mu.saved.history = saved.History{Points: points[:i+1], Gaps: []int64{1760000000}}
		s := serve(t, town, Options{})
		as := s.withTokens()
		s.wants(t, "GET /audiences/ads-a/history", 200, `{"name":"ads-a","points":[`+want.all+`],"gaps":[1760000000]}`, as["read"])
		s.wants(t, "GET /audiences/ads-a/history", 200, `"points":[`+want.own+`]`, as["ads"])
		s.wants(t, "GET /audiences/ads-a/history?to=1759999999", 200, `"points":[]`, as["ads"])
	}
}
