package clienttest

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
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
	users, others, sizes := 0, map[string]int{}, s.usersAt(at)
	held := map[string][]string{} // by user
	for key, expiry := range s.mu.memberships {
		if expiry > at {
			held[key.id] = append(held[key.id], key.segment)
		}
	}
	for id, titles := range held {
		if e.Root.Includes(func(operand int) bool { return isIn(e.Operands[operand], id, titles) }) {
			users++
			for _, title := range titles {
				others[title]++
			}
		}
	}
	maps.DeleteFunc(others, func(title string, _ int) bool { return e.Operands.Match(title) })
	empty := []string{}
	for _, o := range e.Operands {
		if o.Kind != audience.Sample && !slices.ContainsFunc(slices.Collect(maps.Keys(sizes)), o.Matches) {
			empty = append(empty, o.Label())
		}
	}
	document := map[string]any{"usersCount": users, "emptySegments": empty}
	if r.URL.Path == "/audience/segments" {
		limit, _ := strconv.Atoi(r.FormValue("limit")) // 0 if there is none
		document["segments"] = largestFirst(others)[:min(cmp.Or(limit, 20), len(others))]
	}
	reply(w, 200, document)
}

// isIn reports whether a user who is in some segments is in an operand. Like every cluster, the server has samples of its own.
func isIn(o audience.Operand, id string, titles []string) bool {
	if o.Kind != audience.Sample {
		return slices.ContainsFunc(titles, o.Matches)
	}
	hash := sha256.Sum256([]byte(o.Name + "\x00" + id))
	return binary.BigEndian.Uint64(hash[:])%audience.WholeShare < uint64(o.Share)
}
