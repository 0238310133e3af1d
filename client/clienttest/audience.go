package clienttest

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"headcount/internal/audience"
)

// audience answers /audience/count and /audience/segments.
func (s *Server) audience(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	question := struct{ Q string }{r.URL.Query().Get("q")}
	if r.Method == http.MethodPost && json.NewDecoder(r.Body).Decode(&question) != nil {
		problem(w, 400, "the body is not a JSON object")
		return
	}
	e, err := audience.Parse(question.Q)
	if err != nil {
		problem(w, 400, err.Error())
		return
	}
	if !s.atLeast(w, r) {
		return
	}
	at := instant(r, "at", time.Now().Unix())
	users, others, sizes := map[string]bool{}, map[string]int{}, s.usersAt(at)
	for key, expiry := range s.mu.memberships {
		if expiry > at && e.Root.Includes(func(i int) bool { return s.mu.memberships[membership{key.id, e.Titles[i]}] > at }) {
			users[key.id] = true
			others[key.segment]++
		}
	}
	maps.DeleteFunc(others, func(title string, _ int) bool { return slices.Contains(e.Titles, title) })
	document := map[string]any{
		"usersCount":    len(users),
		"emptySegments": slices.DeleteFunc(e.Titles, func(title string) bool { return sizes[title] > 0 }),
	}
	if r.URL.Path == "/audience/segments" {
		limit, _ := strconv.Atoi(r.FormValue("limit")) // 0 if there is none
		document["segments"] = largestFirst(others)[:min(cmp.Or(limit, 20), len(others))]
	}
	reply(w, 200, document)
}
