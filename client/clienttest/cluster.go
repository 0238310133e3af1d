package clienttest

import (
	_ "embed"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// clusterJSON is what GET /cluster says until [Server.SetCluster].
//
//go:embed cluster.json
var clusterJSON []byte

// atLeast refuses a read of a version that is not there yet. Called with mu held.
func (s *Server) atLeast(w http.ResponseWriter, r *http.Request) bool {
	wanted := r.Header.Get("Headcount-Min-Version")
	if wanted == "" {
		return true
	}
	index, err := strconv.ParseUint(strings.TrimPrefix(wanted, "0:"), 10, 64)
	if err != nil {
		problem(w, 400, "Headcount-Min-Version is not a version: "+wanted)
		return false
	}
	if index > s.mu.index {
		problem(w, 503, "version "+wanted+" is not there yet")
		return false
	}
	return true
}

type count struct {
	Title      string `json:"title"`
	UsersCount int    `json:"usersCount"`
}

func largestFirst(users map[string]int) []count {
	all := []count{}
	for title, n := range users {
		all = append(all, count{title, n})
	}
	slices.SortFunc(all, func(a, b count) int {
		if a.UsersCount != b.UsersCount {
			return b.UsersCount - a.UsersCount
		}
		return strings.Compare(a.Title, b.Title)
	})
	return all
}

func (s *Server) counts(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.atLeast(w, r) {
		return
	}
	all := largestFirst(s.usersAt(instant(r, "at", time.Now().Unix())))
	if query := r.URL.Query(); query.Has("prefix") || query.Has("after") {
		all = slices.DeleteFunc(all, func(c count) bool {
			return !strings.HasPrefix(c.Title, query.Get("prefix")) || c.Title <= query.Get("after")
		})
		slices.SortFunc(all, func(a, b count) int { return strings.Compare(a.Title, b.Title) })
	}
	if limit, err := strconv.Atoi(r.FormValue("limit")); err == nil {
		all = all[:min(limit, len(all))]
	}
	reply(w, 200, all)
}

func (s *Server) count(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.atLeast(w, r) {
		return
	}
	title := r.PathValue("title")
	reply(w, 200, map[string]any{"title": title, "usersCount": s.usersAt(time.Now().Unix())[title]})
}

func (s *Server) clusterStatus(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reply(w, 200, s.mu.cluster)
}

func (s *Server) changeCluster(w http.ResponseWriter, r *http.Request) {
	var change struct{ ID, Address string }
	if err := json.NewDecoder(r.Body).Decode(&change); err != nil || change.ID == "" {
		problem(w, 400, "the body names no node id")
		return
	}
	switch {
	case r.PathValue("change") == "join" && change.Address == "":
		problem(w, 400, "address is missing: give the node's peer address")
	case r.PathValue("change") == "leave" && change.ID != "n2":
		problem(w, 404, "node "+change.ID+" is not in the cluster")
	default:
		reply(w, 200, map[string]string{"status": "done"})
	}
}
