package systemtest

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// wantDiffering wants a page and a download that accept an incomplete list to have exactly these users, and to say that they
// may lack some.
func (s *site) wantDiffering(expression string, ids ...string) {
	s.t.Helper()
	ctx, n := s.t.Context(), s.FirstRunning()
	for _, list := range []func() (harness.List, error){
		func() (harness.List, error) { return harness.Download(ctx, n, expression, "&allow_incomplete=true") },
		func() (harness.List, error) { return harness.GetPage(ctx, n, expression, "&allow_incomplete=true") },
	} {
		harness.Eventually(s.t, time.Minute, "a list of "+expression, func() error {
			got, err := list()
			if err == nil && (!got.Differs || !slices.Equal(got.IDs, ids)) {
				s.t.Fatalf("%s: %+v, want %v and a warning", expression, got, ids)
			}
			return err
		})
	}
}

// startSyncedSite has ann, bob and cy in buyers, and by `saved sync` in vip. The next check of the copy is a day away.
func startSyncedSite(t *testing.T, database string) *site {
	s := startSite(t, harness.Settings{PostgresURL: database})
	s.put("buyers", "30d", "ann", "bob", "cy")
	s.put("optout", "never", "zed")
	s.run("saved", "put", "reachable", "buyers AND NOT optout").Want(t, 0, "saved")
	s.awaitCopy()
	s.run("saved", "sync", "reachable", "--to", "vip").Want(t, 0, "3 now")
	s.awaitMembers("ann", "bob", "cy")
	return s
}

func (s *site) wantSyncRefused(words string, members int) {
	s.t.Helper()
	s.run("saved", "sync", "reachable", "--to", "vip").Want(s.t, 1, words)
	s.await(http.MethodGet, "/segments/vip/count?consistency=linearizable", "", http.StatusOK, fmt.Sprintf(`"usersCount":%d}`, members))
}

// One foreign key refuses an erasure, and another an opt-out. The sync is the first to list, so no finding warns it.
func TestListsHonourWritesInQuarantine(t *testing.T) {
	harness.ParallelLight(t)
	s := startSyncedSite(t, postgres.NewDatabase(t))
	postgres.Execute(t, s.database, `CREATE TABLE sent (id text, segment text, FOREIGN KEY (id, segment) REFERENCES users);
		INSERT INTO sent VALUES ('ann', 'buyers');
		CREATE TABLE titles (title text PRIMARY KEY);
		INSERT INTO titles VALUES ('buyers'), ('vip');
		ALTER TABLE users ADD FOREIGN KEY (segment) REFERENCES titles NOT VALID`)
	s.await(http.MethodDelete, "/users/ann", "", http.StatusOK, "")
	s.put("optout", "never", "bob")
	s.awaitCopy()
	s.AwaitFinding(finding.RowsRefused, "")

	s.wantSyncRefused("has lost 1 user whom the audience excludes", 1)
	s.await(http.MethodGet, "/users/ann?consistency=linearizable", "", http.StatusOK, `"segments":[]`)
	s.wantDiffering("buyers AND NOT optout", "cy")
	if got := s.run("members", "vip"); got.Status != 0 || got.Stdout != "cy\n" {
		t.Errorf("vip has only a surplus row, and its list is %+v", got)
	}
	s.AwaitFinding(finding.PostgresDiffers, "")
	if got := exportedBy(s.run("export", "--dsn", s.database, "--saved", "reachable", "--allow-incomplete"), t); len(got) != 1 || got[0].ID != "cy" {
		t.Errorf("exported %v, want cy", got)
	}
	s.run("export", "--dsn", s.database).Want(t, 1, "may lack members")
	s.run("export", "--dsn", s.database, "--segment", "buyers", "--no-wait").Want(t, 0, "unchecked")
	s.await(http.MethodGet, "/metrics", "", http.StatusOK, "\nheadcount_members_withheld_total ")
	if harness.WantReply(http.MethodGet, s.Nodes[0].Base+"/metrics", "", http.StatusOK, "\nheadcount_members_withheld_total 0\n") == nil {
		t.Error("the metric counts no withheld user")
	}
}

// The list has several batches, and each is more than a pipe holds. So an export that is not read stays under way.
// Its last user is erased meanwhile, which must not be taken for the effect of another segment's replacement.
func TestAnExportThatMeetsAReplacementIsWholeOrFails(t *testing.T) {
	harness.ParallelLight(t)
	const users = 35_000
	s := startSite(t, harness.Settings{})
	importList(t, s.Nodes[0].Base, "list", "u", users, "--wait-for-copy").Want(t, 0, "created")
	for _, replaced := range []string{"other", "list"} {
		export := exec.CommandContext(t.Context(), harness.Program, "export", "--segment", "list", "--dsn", s.database, "--url", s.Nodes[0].Base)
		var said strings.Builder
		export.Env, export.Stderr = harness.EnvironWithoutSettings(), &said
		pipe, err := export.StdoutPipe()
		if err := errors.Join(err, export.Start()); err != nil {
			t.Fatal(err)
		}
		output := bufio.NewReader(pipe)
		if _, err := output.Peek(1); err != nil {
			t.Fatalf("nothing was exported: %v: %s", export.Wait(), &said)
		}
		s.await(http.MethodDelete, "/users/u9999", "", http.StatusOK, "")
		importList(t, s.Nodes[0].Base, replaced, "u", 100, "--replace", "--max-shrink", "100%").Want(t, 0, "replaced")
		text, err := io.ReadAll(output)
		err = errors.Join(err, export.Wait())
		lines := strings.Count(string(text), "\n")
		outcome := fmt.Sprintf("%q was replaced: %d of %d users, %v: %s", replaced, lines, users, err, &said)
		whole, refused := err == nil && lines == users-1, err != nil && replaced == "list" && strings.Contains(said.String(), "replaced")
		if !whole && !refused {
			t.Fatal(outcome)
		}
		t.Log(outcome)
	}
}
