package clienttest

import (
	"bufio"
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"headcount/internal/record"
)

type postedRecord struct {
	ID       string `json:"ID"`
	Segment  string `json:"segment"`
	Expiry   int64  `json:"expiredSegment"`
	Lifetime int64  `json:"expiresIn"` // in seconds, as the Go client sends it
	Remove   bool   `json:"remove"`
	Order    string `json:"order"` // as the Go client sends it
}

func (s *Server) putUsers(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Header.Get("Content-Type") == "application/x-ndjson" {
		s.putLines(w, r)
		return
	}
	var one postedRecord
	if err := json.NewDecoder(r.Body).Decode(&one); err != nil {
		problem(w, 400, "the body is not a JSON object: "+err.Error())
		return
	}
	status := s.put(one)
	switch status {
	case "rejected":
		problem(w, 400, "ID and segment must have 1 to 128 bytes")
	case "created":
		s.written(w)
		reply(w, 201, map[string]string{"status": status})
	default:
		s.written(w)
		reply(w, 200, map[string]string{"status": status})
	}
}

func (s *Server) putLines(w http.ResponseWriter, r *http.Request) {
	totals := map[string]int{"created": 0, "renewed": 0, "unchanged": 0, "expired": 0, "rejected": 0}
	rejections := []map[string]any{}
	lines := bufio.NewScanner(r.Body)
	n := 1
	for ; lines.Scan(); n++ {
		var one postedRecord
		status := "rejected"
		if err := json.Unmarshal(lines.Bytes(), &one); err == nil {
			status = s.put(one)
		}
		totals[status]++
		if status == "rejected" && len(rejections) < 100 {
			rejections = append(rejections, map[string]any{"record": n, "reason": "ID and segment must have 1 to 128 bytes"})
		}
	}
	document := map[string]any{"rejections": rejections}
	for status, n := range totals {
		document[status] = n
	}
	if totals["rejected"] > 0 && totals["rejected"] == n-1 {
		reply(w, 400, document)
		return
	}
	s.written(w)
	reply(w, 200, document)
}

// put applies one record and returns its status.
func (s *Server) put(one postedRecord) string {
	now := time.Now().Unix()
	if one.ID == "" || one.Segment == "" || len(one.ID) > 128 || len(one.Segment) > 128 {
		return "rejected"
	}
	if s.supersedes(one) {
		return "superseded"
	}
	if one.Remove {
		return s.remove(membership{one.ID, one.Segment})
	}
	if one.Expiry == 0 {
		one.Expiry = now + cmp.Or(one.Lifetime, 14*24*3600)
	}
	if one.Expiry <= now {
		return "expired"
	}
	key := membership{one.ID, one.Segment}
	held := s.mu.memberships[key]
	s.mu.memberships[key] = max(held, one.Expiry)
	switch {
	case held <= now:
		return "created"
	case held < one.Expiry:
		return "renewed"
	default:
		return "unchanged"
	}
}

// supersedes reports whether the record has an order that loses against an earlier one. It remembers orders for good.
func (s *Server) supersedes(one postedRecord) bool {
	value, reason := record.OrderValue([]byte(one.Order))
	if reason != "" {
		return false
	}
	key := membership{one.ID, one.Segment}
	if last := s.mu.orders[key]; value < last.value || value == last.value && last.removes && !one.Remove {
		return true
	}
	s.mu.orders[key] = order{value, one.Remove}
	return false
}

func (s *Server) getUser(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reply(w, 200, s.user(r.PathValue("id")))
}

func (s *Server) lookUp(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var question struct{ IDs []string }
	if err := json.NewDecoder(r.Body).Decode(&question); err != nil || len(question.IDs) > 1000 {
		problem(w, 400, "IDs must name 1000 users at most")
		return
	}
	users := []map[string]any{}
	for _, id := range question.IDs {
		users = append(users, s.user(id))
	}
	reply(w, 200, map[string]any{"users": users})
}

func (s *Server) getMembership(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := membership{r.PathValue("id"), r.PathValue("title")}
	document := map[string]any{"ID": key.id, "segment": key.segment, "member": false}
	if expiry := s.mu.memberships[key]; expiry > time.Now().Unix() {
		document["member"], document["expiredSegment"] = true, expiry
	}
	reply(w, 200, document)
}

// user returns the document of a user. Called with mu held.
func (s *Server) user(id string) map[string]any {
	segments := []map[string]any{}
	for key, expiry := range s.mu.memberships {
		if key.id == id && expiry > time.Now().Unix() {
			segments = append(segments, map[string]any{"title": key.segment, "expiredSegment": expiry})
		}
	}
	slices.SortFunc(segments, func(a, b map[string]any) int { return strings.Compare(a["title"].(string), b["title"].(string)) })
	return map[string]any{"ID": id, "segments": segments}
}

func (s *Server) eraseUser(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.erase(r.PathValue("id"))
	s.written(w)
	reply(w, 200, map[string]string{"status": "erased"})
}

func (s *Server) eraseUsers(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var request struct{ IDs []string }
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil || len(request.IDs) > 1000 {
		problem(w, 400, "IDs must name 1000 users at most")
		return
	}
	users := []map[string]string{}
	for _, id := range request.IDs {
		s.erase(id)
		users = append(users, map[string]string{"ID": id})
	}
	s.written(w)
	reply(w, 200, map[string]any{"users": users})
}

func (s *Server) erase(id string) {
	for key := range s.mu.memberships {
		if key.id == id {
			delete(s.mu.memberships, key)
		}
	}
}

func (s *Server) deleteMembership(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.remove(membership{r.PathValue("id"), r.PathValue("title")})
	s.written(w)
	reply(w, 200, map[string]string{"status": status})
}

func (s *Server) remove(key membership) (status string) {
	defer delete(s.mu.memberships, key)
	if s.mu.memberships[key] > time.Now().Unix() {
		return "deleted"
	}
	return "absent"
}

func (s *Server) emptySegment(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := "absent"
	for key := range s.mu.memberships {
		if key.segment == r.PathValue("title") && s.remove(key) == "deleted" {
			status = "emptied"
		}
	}
	s.written(w)
	reply(w, 200, map[string]string{"status": status})
}
