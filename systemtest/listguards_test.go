package systemtest

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// wantReply asks the first node once.
func (s *site) wantReply(path string, status int, words string) {
	s.t.Helper()
	if err := harness.WantReply(http.MethodGet, s.Nodes[0].Base+path, "", status, words); err != nil {
		s.t.Errorf("GET %s: %v", path, err)
	}
}

func TestAnEmptyExclusionHandsOutNobody(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.put("news", "30d", "ann", "bob", "cy")
	s.put("unsub", "never", "bob")
	s.run("saved", "put", "reachable", "news AND NOT unsub").Want(t, 0, "saved")
	s.wantReply("/audiences/reachable/users?limit=1", http.StatusOK, `"next":"ann"`)
	for _, id := range []string{"ann", "cy"} {
		s.wantReply("/users/"+id+"/audiences", http.StatusOK, `"audiences":["reachable"]`)
	}

	s.await(http.MethodDelete, "/segments/unsub", "", http.StatusOK, "")
	for _, query := range []string{"after=ann", "format=csv", "consistency=local", "allow_incomplete=true"} {
		s.wantReply("/audiences/reachable/users?"+query, http.StatusConflict, `"code":"empty-exclusion"`)
	}
	s.wantReply("/audiences/reachable/count?consistency=linearizable", http.StatusOK, `"usersCount":3`)
	s.awaitCopy()
	for _, line := range []string{
		"members --saved reachable", "export --saved reachable --dsn " + s.database, "export --saved reachable --no-wait --dsn " + s.database,
		"saved sync reachable --to crm",
	} {
		args := strings.Fields(line)
		refused := s.run(args...)
		if refused.Want(t, 1, `excludes the segment "unsub", which has no members`); strings.Contains(refused.Stdout, "bob") {
			t.Errorf("%s has printed %q", line, refused.Stdout)
		}
		s.wantReply("/users/bob/segments/crm", http.StatusOK, `"member":false`)
		s.run(append(args, "--allow-empty-exclusions")...).Want(t, 0, "")
	}
	s.wantReply("/users/bob/segments/crm", http.StatusOK, `"member":true`)
	s.wantReply("/users/bob/audiences", http.StatusOK, `"audiences":[]`)
	s.run("saved", "of", "bob", "--allow-empty-exclusions").Want(t, 0, "reachable")
}

func TestAListThatMayLackMembersFails(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	export := func(args ...string) harness.Result {
		return s.run(append([]string{"export", "--dsn", s.database}, args...)...)
	}
	follow.Watch(t, s.Nodes[0], "news")
	s.put("news", "never", "ann", "bob")
	s.awaitCopy()

	release := holdCopy(t, s.database)
	s.put("news", "never", "cy", "dan")
	var asking sync.WaitGroup // several of the requests wait for seconds
	for path, want := range map[string]struct {
		status int
		words  string
	}{
		"/segments/news/users":                       {http.StatusServiceUnavailable, `"code":"list-incomplete"`},
		"/segments/news/users?format=csv":            {http.StatusServiceUnavailable, `"code":"list-incomplete"`},
		"/segments/news/users?allow_incomplete=true": {http.StatusOK, `{"ID":"bob"}],"next":null,"differs":true}`},
		"/segments/news/users?consistency=local":     {http.StatusOK, `{"ID":"bob"}],"next":null}`},
		"/changes?format=csv":                        {http.StatusServiceUnavailable, `"code":"list-incomplete"`},
		"/changes?format=csv&allow_incomplete=true":  {http.StatusOK, "bob"},
	} {
		asking.Go(func() {
			got, err := harness.SendWithin(t.Context(), time.Minute, harness.Request{Method: http.MethodGet, URL: s.Nodes[0].Base + path})
			if err != nil || got.Status != want.status || !strings.Contains(string(got.Body), want.words) {
				t.Errorf("GET %s: %v, %v", path, got, err)
			}
		})
	}
	asking.Wait()
	export("--wait", "0s").Want(t, 1, "has not caught up")
	export("--wait", "0s", "--allow-incomplete").Want(t, 0, "exported 2 memberships")
	release()
	s.run("members", "news").Want(t, 0, "ann\nbob\ncy\ndan\n")

	// The exports come first, because they raise no finding that would warn the next reader.
	postgres.Execute(t, s.database, `DELETE FROM users WHERE id = 'ann'`)
	file := filepath.Join(t.TempDir(), "all")
	export("--to", file).Want(t, 1, "may lack members")
	if _, err := os.Stat(file); err == nil {
		t.Error("a failed export has left a file")
	}
	export("--segment", "news").Want(t, 1, "may lack members")
	s.wantReply("/segments/news/users?after=cy", http.StatusServiceUnavailable, `"code":"list-incomplete"`)
	s.wantReply("/segments/news/users?limit=1&consistency=local", http.StatusServiceUnavailable, `"code":"list-incomplete"`)
	s.run("members", "news").Want(t, 1, "may lack members")
	s.run("members", "news", "--allow-incomplete").Want(t, 0, "bob\ncy\ndan\n")
}

func TestAnExportOfAllMembershipsIsChecked(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	export := func(args ...string) harness.Result {
		return s.run(append([]string{"export", "--dsn", s.database}, args...)...)
	}
	s.put("news", "30d", "ann", "erased")
	s.await(http.MethodPost, "/users", `{"ID":"past","segment":"news","expiredSegment":1600000000}`, http.StatusOK, "")
	s.beginDraft("news", "Accept: */*", "drafted")
	export().Want(t, 0, "exported 2 memberships")
	export("--all").Want(t, 0, "exported 3 memberships")

	holdCopy(t, s.database)
	s.await(http.MethodDelete, "/users/erased", "", http.StatusOK, "")
	checked := export("--wait", "0s", "--allow-incomplete")
	if checked.Want(t, 0, "left out 1 membership"); strings.Contains(checked.Stdout, "erased") || !strings.Contains(checked.Stdout, "ann") {
		t.Errorf("exported %q, want only ann", checked.Stdout)
	}
	export("--no-wait").Want(t, 0, `"ID":"erased"`)
}
