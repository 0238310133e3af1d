package systemtest

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// startOptOutSite has Ann, Bob and Cy among the buyers, Bob in optout, and the saved audience reachable.
func startOptOutSite(t *testing.T, nodes int) *site {
	s := startSiteOf(t, nodes, harness.Settings{})
	s.put("buyers", "30d", "ann", "bob", "cy")
	s.put("optout", "never", "bob")
	s.run("saved", "put", "reachable", "buyers AND NOT optout").Want(t, 0, "saved")
	return s
}

func (s *site) protectNothing() { s.run("set", "write.protected_segments", "[]").Want(s.t, 0, "set") }

// shell runs a line that may end with any status.
func (s *site) shell(line string) string {
	return paste(s.t, s.t.TempDir(), line+"; echo status $?", "HEADCOUNT_URL="+s.Nodes[0].Base)
}

func wantText(t *testing.T, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile("(?s)" + pattern).MatchString(text) {
		t.Errorf("want %s in:\n%s", pattern, text)
	}
}

func TestAnErasureSaysWhatItDid(t *testing.T) {
	harness.ParallelLight(t)
	s := startOptOutSite(t, 3)
	s.protectNothing()
	wantText(t, s.shell(`printf 'ann\nbob\n' | headcount rm -`), `nobody was removed.*headcount erase.*import --remove.*status 2`)
	wantText(t, s.shell(`headcount rm - --suppress none </dev/null`), `erased.*status 0`)
	s.run("rm", "Ann", "--suppress", "none").Want(t, 0, `"Ann" had no membership`)

	for _, n := range s.Nodes { // two of them forward
		s.put("buyers", "30d", "bob")
		s.put("optout", "never", "bob")
		harness.WaitSaying(t, "reachable", "saved", "list", "--url", n.Base)
		got := harness.Command(t, "rm", "bob", "--suppress", "none", "--url", n.Base)
		got.Want(t, 0, "ended 2 memberships")
		if got.Want(t, 0, `"optout", which the saved audience "reachable" excludes`); got.Stdout != "erased\n" {
			t.Errorf("a script reads %q", got.Stdout)
		}
		wantText(t, harness.ReadText(t, n.Log), `action=erase [^\n]* users=1 memberships=2 suppressed=false`)
	}
	s.put("optout", "never", "bob", "cy")
	if got := s.run("rm", "cy", "--suppress", "never"); got.Status != 0 || strings.Contains(got.Stderr, "warning") {
		t.Errorf("with a suppression: %+v", got)
	}
	s.run("erase", "--suppress", "90d", harness.WriteInput(t, "leavers.csv", "id\nbob\n")).Want(t, 0, "run the command again with --suppress never")

	s.put("news", "30d", "di", "ed", "flo")
	s.run("import", "--remove", "--segment", "news", harness.WriteInput(t, "left.csv", "id\ndi\nnobody\n")).Want(t, 0, "")
	s.run("members", "news", "--format", "csv").Want(t, 0, "id\ned\nflo\n")
	s.run("replace", "buyers", "news").Want(t, 0, "replaced")
	s.run("count", "buyers").Want(t, 0, "2")
	s.run("empty", "buyers").Want(t, 0, "emptied")
	for _, line := range []string{`remove .* subject=news deleted=1 absent=1`, `members-sent .* users=2 whole=true`, `replace .* users=1 newUsers=2`, `empty .* users=2`} {
		wantText(t, harness.ReadText(t, s.Nodes[0].Log), "(?-s)action="+line)
	}
}

func TestErasureWaitsForPostgresAndFailsIfARowRemains(t *testing.T) {
	harness.ParallelLight(t)
	s := startOptOutSite(t, 1)
	s.awaitCopy()
	postgres.Execute(t, s.database, `CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(1); RETURN OLD; END';
		CREATE TRIGGER slow BEFORE DELETE ON users FOR EACH ROW EXECUTE FUNCTION slow();
		CREATE TABLE sent (id text, segment text, FOREIGN KEY (id, segment) REFERENCES users); INSERT INTO sent VALUES ('ann', 'buyers')`)
	s.run("erase", "--suppress", "none", "--wait", "--json", harness.WriteInput(t, "cy.csv", "id\ncy\n")).Want(t, 0, `"postgres":"deleted","purgedBy":"`)
	if rows := postgres.Number(t, s.database, `SELECT count(*) FROM users WHERE id = 'cy'`); rows > 0 {
		t.Errorf("%d rows remain", rows)
	}
	postgres.Execute(t, s.database, `DROP TRIGGER slow ON users`)
	got := s.run("erase", "--suppress", "none", "--wait", "--json", harness.WriteInput(t, "both.csv", "id\nann\nbob\n"))
	got.Want(t, 1, `"postgres":"remaining","remaining":1}`)
	got.Want(t, 1, `such as ["ann"]`)
}

func TestAReceiptCountsTheDeletedRows(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Shards: 2})
	erase := func(url string, ids ...string) harness.Result {
		return harness.Command(t, "erase", "--suppress", "none", "--wait", "--json", "--url", url, harness.WriteInput(t, "leavers.csv", "id\n"+strings.Join(ids, "\n")))
	}
	many := formatEach("u%d", 2500)
	s.run("import", "--segment", "news", "--expires-in", "30d", harness.WriteInput(t, "list.csv", "id\n"+strings.Join(many, "\n"))).Want(t, 0, "")
	postgres.Execute(t, s.database, `ALTER TABLE users ADD CONSTRAINT allowed CHECK (segment <> 'refused')`)
	s.put("refused", "30d", "bob")
	s.putExpired("ann", "cars", "golf", "news")
	s.putExpired("stays", "cars")
	s.awaitCopy()
	got := erase(s.Nodes[0].Base, append(many, "ann", "bob", "typo")...)
	wantText(t, got.Stdout, `"memberships":2501,"withoutMemberships":2,.*"deletedRows":2504}`)
	wantText(t, got.Stderr, `1 of them had no membership, such as \["typo"\].*deleted 2504 rows`)
	erase(s.Nodes[0].Base, "ann").Want(t, 0, `"deletedRows":0}`)

	// A copy that is stuck neither holds up the erasure, nor gives a count that is too low.
	s.stall("true")
	s.put("news", "30d", "cy")
	got = erase(s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if node.ServeHTTP(w, r); r.Method == http.MethodDelete {
			s.stall("false")
		}
	}), "cy")
	got.Want(t, 0, "the deleted rows are not counted")
	wantText(t, got.Stdout, `"memberships":1,.*"postgres":"deleted","purgedBy":"[^"]*"}`)
}

func TestErasureOfManyOutlastsItsLeader(t *testing.T) {
	harness.ParallelHeavy(t)
	database, want := postgres.NewDatabase(t), workload.Model{}
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	workload.WriteMany(t, c.Nodes[0], "u", 12_000, want)
	leavers := []string{"id"}
	for i := range 10_000 {
		leavers = append(leavers, fmt.Sprint("u-", i))
		want.Forget(leavers[i+1])
	}
	leader := c.LeaderOf(0)
	kill, requests := sync.OnceFunc(func() { c.Kill(leader) }), make(chan struct{}, 5)
	proxy := serveSite(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case requests <- struct{}{}:
		default:
			kill()
		}
		forwardTo(harness.AllBut(c.Nodes, leader)[0]).ServeHTTP(w, r)
	}))
	got := harness.Command(t, "erase", "--suppress", "never", "--wait", "--json", "--url", proxy, harness.WriteInput(t, "leavers.csv", strings.Join(leavers, "\n")))
	got.Want(t, 0, `"users":10000,`)
	got.Want(t, 0, `"withoutMemberships":0,`)
	c.Start(leader)
	c.WaitReady(leader)
	wantRefused(t, leader, leavers[1:25])
	workload.Verify(t, c.Nodes, want, 60, database)
}

func TestSuppressionsAndTheirLiftsSurviveAResync(t *testing.T) {
	harness.ParallelLight(t)
	s := startOptOutSite(t, 1)
	suppress := func(id, length string) { s.run("rm", id, "--suppress", length).Want(t, 0, "erased") }
	lift := func(id string) { s.run("unsuppress", id).Want(t, 0, "unsuppressed") }
	suppress("lifted", "never")
	suppress("shortened", "never")
	restore := s.backUp()
	suppress("ann", "never")
	s.run("rm", "bob", "optout").Want(t, 0, "deleted")
	suppress("bob", "90d")
	lift("lifted")
	s.put("buyers", "30d", "lifted")
	lift("shortened")
	suppress("shortened", "1d")
	s.run("unsuppress", "cy").Want(t, 0, "was not suppressed")
	check := func() {
		t.Helper()
		wantText(t, s.run("lookup", "ann", "bob", "lifted", "shortened").Stderr,
			`^[^\n]*"ann" is suppressed permanently\n[^\n]*"bob" is suppressed until [^\n]*\n[^\n]*"shortened" is suppressed until [^\n]*\n$`)
		wantRefused(t, s.Nodes[0], []string{"ann", "bob", "shortened"})
		s.run("members", "buyers").Want(t, 0, "cy\nlifted\n")
	}
	check()
	s.awaitCopy()
	restore()
	check()
}

func TestADatabaseThatLostWritesLiftsNoSuppression(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Postgres: map[string]string{"window_bytes_max": "0"}})
	s.run("rm", "ann", "--suppress", "1d").Want(t, 0, "erased")
	s.run("unsuppress", "ann").Want(t, 0, "unsuppressed")
	s.put("vip", "30d", "ann", "bob")
	s.awaitCopy()
	dump := postgres.Script(t, s.database)
	s.run("rm", "ann", "--suppress", "never").Want(t, 0, "erased")
	workload.VerifySettled(t, s.Nodes, true)
	postgres.Load(t, s.database, dump)
	s.put("vip", "30d", "cy")
	s.AwaitFinding(finding.PostgresGap, "")
	harness.WaitSaying(t, "is equal to PostgreSQL", "resync", "--force", "--url", s.Nodes[0].Base)
	s.run("get", "ann").Want(t, 0, "suppressed permanently")
	s.awaitMembers("bob", "cy")
}

func TestASuppressedIDThatIsSentAgainIsPurgedAgain(t *testing.T) {
	harness.ParallelLight(t)
	const id = "forget-me@example.com"
	s := startSite(t, harness.Settings{Cluster: map[string]string{"purge_within": purgeWithin.String()}})
	list := harness.WriteInput(t, "list.csv", "email\n"+id+"\nstays\n")
	s.run("erase", "--suppress", "never", "--wait", "--where", "email!=stays", list).Want(t, 0, "suppressed permanently")
	for _, more := range []string{"--full-speed", "--replace"} {
		s.run("import", "--segment", "vip", "--expires-in", "never", more, list).Want(t, 0, "suppressed")
		harness.Eventually(t, purgeWithin+time.Minute, "the purge", func() error {
			if inDump, traces := isInDump(t, id, s.database), tracesOf(t, id, s.Nodes...); inDump || len(traces) > 0 {
				time.Sleep(time.Second)
				return fmt.Errorf("it is in %v; in a dump: %t", traces, inDump)
			}
			return nil
		})
	}
	s.awaitMembers("stays")
}

func TestAProtectedSegmentKeepsItsMembers(t *testing.T) {
	harness.ParallelLight(t)
	s := startOptOutSite(t, 3)
	list := harness.WriteInput(t, "list.csv", "id\nzed\n")
	s.run("set", "write.protected_segments", "[optout, 'a, b']").Want(t, 0, `"a, b" has no members`)
	for i, line := range []string{
		"empty optout", "replace optout buyers", "replace buyers optout --yes", "saved sync only-buyers --to optout", "import --replace --segment optout --expires-in never " + list,
	} {
		s.run("saved", "put", "only-buyers", "buyers").Want(t, 0, "")
		harness.Command(t, append(strings.Fields(line), "--url", s.Nodes[i%3].Base)...).Want(t, 1, `"optout" is protected`)
	}
	s.await(http.MethodDelete, "/segments/a,%20b", "", http.StatusConflict, "write.protected_segments")
	s.run("import", "--segment", "optout", "--expires-in", "never", list).Want(t, 0, "1 created")
	s.run("members", "optout").Want(t, 0, "bob\nzed\n")
	s.run("rm", "zed", "optout").Want(t, 0, "deleted")
	s.awaitNoDraft()

	s.run("set", "write.protected_segments", "[]").Want(t, 0, `"optout" is not in the new list`)
	s.run("saved", "sync", "reachable", "--to", "vip").Want(t, 0, "2 now")
	harness.Command(t, "empty", "optout", "--url", s.Nodes[2].Base).Want(t, 0, `the saved audience "reachable" excludes "optout"`)
	s.run("saved", "sync", "reachable", "--to", "vip").Want(t, 1, `excludes the segment "optout", which has no members`)
	s.awaitMembers("ann", "cy")
	s.run("saved", "sync", "reachable", "--to", "vip", "--allow-empty-exclusions").Want(t, 0, "3 now")
}

func TestEmptyingAsksOnATerminal(t *testing.T) {
	harness.ParallelLight(t)
	s := startOptOutSite(t, 1)
	s.put("vip", "30d", "ann")
	s.put("unused", "30d", "ann")
	s.protectNothing()
	typed := func(answer, command string) string {
		return s.shell(fmt.Sprintf(`echo %s | %s -qec %q /dev/null`, answer, harness.Installed(t, "script"), command))
	}
	wantText(t, typed("", "headcount empty optout"), `"reachable" excludes "optout".*\[y/N\].*nothing was emptied.*status 1`)
	wantText(t, typed("n", "headcount empty vip"), `"vip" is watched.*\[y/N\].*status 1`)
	s.run("members", "optout OR vip").Want(t, 0, "ann\nbob\n")
	wantText(t, typed("y", "headcount empty optout"), `\[y/N\].*emptied.*status 0`)
	wantText(t, typed("n", "headcount empty vip --yes"), `^[^?]*emptied.*status 0`)
	wantText(t, typed("n", "headcount empty unused"), `^[^?]*emptied.*status 0`)
}

func TestFindingsKeepToATokensTitles(t *testing.T) {
	harness.ParallelLight(t)
	file, tokens := filepath.Join(t.TempDir(), "tokens.yml"), map[string][]string{}
	for name, args := range map[string]string{"admin": "read,write,operate", "ads": "read,operate --prefix ads-", "prometheus": "monitor"} {
		made := harness.Command(t, append([]string{"token", "new", "--add-to", file, "--name", name, "--role"}, strings.Fields(args)...)...)
		tokens[name] = []string{"HEADCOUNT_TOKEN=" + strings.TrimSpace(made.Stdout)}
	}
	database := postgres.NewDatabase(t)
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: database, Postgres: checkingAlways, More: fmt.Sprintf("security: {tokens_file: %q}\n", file)})
	as := func(name string, args ...string) harness.Result {
		return harness.CommandWith(t, tokens[name], append(args, "--url", n.Base)...)
	}
	as("admin", "import", "--expires-in", "1d", "--wait-for-copy", harness.WriteInput(t, "in.csv", "id,segment\nann,buyers\nann,ads-1\n")).Want(t, 0, "")
	postgres.Execute(t, database, `DELETE FROM users`)
	harness.Eventually(t, time.Minute, "the finding", func() error {
		if got := as("admin", "status").Stdout; !strings.Contains(got, `["ads-1" "buyers"]`) {
			return fmt.Errorf("the status is %s", got)
		}
		return nil
	})
	for name, want := range map[string]string{"ads": `["ads-1" "…"]`, "prometheus": `["…" "…"]`} {
		as(name, "status").Want(t, 0, want)
		for _, command := range []string{"status --json", "metrics"} {
			if got := as(name, strings.Fields(command)...).Stdout; strings.Contains(got, "buyers") {
				t.Errorf("%s sees a title in %s:\n%s", name, command, got)
			}
		}
	}
}
