package systemtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"headcount/internal/draft"
	"headcount/internal/finding"
	"headcount/internal/upload"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestRenamingAnExclusionIsNamed(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{TickSchedule: "@every 2s"})
	s.protectNothing()
	s.put("optout", "never", "bob")
	s.run("saved", "put", "reachable", "buyers AND NOT optout AND NOT never-used").Want(t, 0, "saved")
	follow.Watch(t, s.Nodes[0], "optout")
	s.await(http.MethodGet, "/segments/optout/history", "", http.StatusOK, `"usersCount":1`)
	s.run("rename", "optout", "unsub").Want(t, 1, "give --yes")
	renamed := s.run("replace", "unsub", "optout", "--yes")
	for _, words := range []string{`"reachable" excludes "optout"`, "is watched", "the history"} {
		renamed.Want(t, 0, words)
	}
	s.run("members", "--saved", "reachable").Want(t, 1, "which has no members")
}

// importPipe starts an import into readers, and returns its input and the path of its output.
func (s *site) importPipe(flags ...string) (input *os.File, log string) {
	pipe, log := filepath.Join(s.t.TempDir(), "pipe"), filepath.Join(s.t.TempDir(), "log")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		s.t.Fatal(err)
	}
	args := append([]string{"import", "--url", s.Nodes[0].Base, "--segment", "readers", "--expires-in", "never", pipe}, flags...)
	s.t.Cleanup(harness.StartProcess(s.t, "import", log, log, args...).Kill)
	input, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = input.Close() })
	return input, log
}

func TestAStreamKeepsOnlyWhatItReadsAfterAnErasure(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{Cluster: harness.NewCluster(t, 1, harness.Settings{}), t: t}
	s.StartAll()
	s.WaitReady(s.Nodes...)
	stream, _ := s.importPipe("--stream")
	list, log := s.importPipe()
	fmt.Fprint(stream, "user_id\nfirst\n")
	fmt.Fprint(list, "user_id\n"+strings.Repeat("somebody-else\n", 20_000)) // more than a pipe holds, so the import is reading
	s.await(http.MethodGet, "/segments/readers/count", "", http.StatusOK, `"usersCount":1`)
	s.run("rm", "ann", "--suppress", "none").Want(t, 0, "erased")

	fmt.Fprint(list, "ann\n")
	list.Close()
	harness.Eventually(t, time.Minute, "the end of the list", func() error {
		if said := harness.ReadText(t, log); !strings.Contains(said, "left out 1 record") {
			return fmt.Errorf("the import says %q", said)
		}
		return nil
	})
	harness.Eventually(t, time.Minute, "a record that the stream reads after the erasure", func() error {
		fmt.Fprint(stream, "ann\n")
		if said := s.run("get", "ann", "readers").Stdout; said != "never\n" {
			return fmt.Errorf("the membership is %q", said)
		}
		return nil
	})

	erase := sync.OnceFunc(func() { s.run("rm", "bob", "--suppress", "none") })
	proxy := s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/users" {
			erase()
		}
		node.ServeHTTP(w, r)
	})
	harness.Command(t, "import", "--stream", "--url", proxy, "--segment", "readers", "--expires-in", "never", harness.WriteInput(t, "bob.csv", "id\nbob\n")).Want(t, 0, "")
	s.run("get", "bob", "readers").Want(t, 0, "absent")
}

func TestASyncThatCannotAddTakesOutOptOuts(t *testing.T) {
	harness.ParallelLight(t)
	s := startOptOutSite(t, 1)
	s.run("saved", "sync", "reachable", "--to", "vip").Want(t, 0, "2 now")
	s.awaitMembers("ann", "cy")
	postgres.Execute(t, s.database, `ALTER TABLE users ADD CHECK (id NOT LIKE '% %')`)
	s.put("buyers", "30d", "with spaces", "di")
	s.put("optout", "never", "ann")
	s.run("saved", "sync", "reachable", "--to", "vip").Want(t, 1, "has lost 1 user whom the audience excludes")
	s.awaitMembers("cy")
}

func TestASyncReplacesOnlyWhatDiffers(t *testing.T) {
	harness.ParallelLight(t)
	s := startOptOutSite(t, 1)
	sync := func(words string) {
		t.Helper()
		s.run("saved", "sync", "reachable", "--to", "vip").Want(t, 0, words)
	}
	const equal = "already equal to the audience, with 2 members"
	sync("2 now")
	sync(equal)

	s.put("buyers", "30d", "di")
	s.put("optout", "never", "ann") // the count stays
	sync("2 now")
	s.awaitMembers("cy", "di")

	s.run("rm", "di", "vip").Want(t, 0, "")
	s.put("vip", "30d", "di") // the members are right, but one would expire
	sync("2 now")
	sync(equal)

	s.put("buyers", "30d", formatEach("u%d", 10)...)
	sync("12 now")
	sync("already equal")
	postgres.Execute(t, s.database, `DELETE FROM users WHERE segment = 'vip' AND id = 'u7'`)
	sync("12 now")
	harness.WaitSaying(t, " 0 different", "verify", "--dsn", s.database, "--url", s.Nodes[0].Base)
}

func TestAClosedGapLiftsNoSuppression(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Shards: 1, Postgres: map[string]string{"window_bytes_max": "0"}})
	copied := func() { s.await(http.MethodGet, "/cluster", "", http.StatusOK, `"outboxRows":0`) }
	s.run("rm", "bob", "--suppress", "never").Want(t, 0, "")
	s.run("unsuppress", "bob").Want(t, 0, "unsuppressed")
	copied()
	dump := postgres.Script(t, s.database)
	s.run("rm", "bob", "--suppress", "never").Want(t, 0, "")
	copied()
	postgres.Load(t, s.database, dump)
	s.AwaitFinding(finding.PostgresGap, "")
	s.run("verify", "--close-gaps", "--dsn", s.database).Want(t, 0, "suppressions cannot be compared")
	s.resync()
	s.await(http.MethodGet, "/users/bob?consistency=linearizable", "", http.StatusOK, "suppressedUntil")
}

// beginDraft returns an upload that will replace a segment with some users, and the title of its draft.
func (s *site) beginDraft(title string, header string, ids ...string) (id, drafted string) {
	name, value, _ := strings.Cut(header, ": ")
	body := fmt.Appendf(nil, `{"kind":"replace","segments":[%q]}`, title)
	got, err := harness.Send(s.t.Context(), harness.Request{Method: http.MethodPost, URL: s.Nodes[0].Base + "/uploads", Body: body, Header: map[string]string{name: value}})
	var reply struct{ Upload string }
	if err != nil || json.Unmarshal(got.Body, &reply) != nil {
		s.t.Fatal(got, err)
	}
	for _, user := range ids {
		if err := harness.WantReply(http.MethodPost, s.Nodes[0].Base+"/users?upload="+reply.Upload, fmt.Sprintf(`[{"ID":%q,"segment":%q}]`, user, title), http.StatusOK, "", header); err != nil {
			s.t.Fatal(err)
		}
	}
	parsed, _ := upload.ParseID(reply.Upload)
	return reply.Upload, draft.For(parsed, title)
}

func TestADraftIsOnlyItsOwners(t *testing.T) {
	harness.ParallelLight(t)
	file := filepath.Join(t.TempDir(), "tokens.yml")
	newToken := func(name string, more ...string) string {
		args := append([]string{"token", "new", "--add-to", file, "--name", name, "--role", "read,write,members"}, more...)
		return "Authorization: Bearer " + strings.TrimSpace(harness.Command(t, args...).Stdout)
	}
	admin, team, owner := newToken("admin"), newToken("team", "--prefix", "crm."), newToken("owner", "--prefix", "crm")
	s := &site{t: t, database: postgres.NewDatabase(t)}
	s.Cluster = harness.NewCluster(t, 1, harness.Settings{PostgresURL: s.database, More: fmt.Sprintf("security: {tokens_file: %q}\n", file)})
	s.StartAll()
	s.WaitReady(s.Nodes...)
	_, drafted := s.beginDraft("crm", admin, "ann")
	write := fmt.Sprintf(`{"ID":"eve","segment":%q}`, drafted)
	for _, c := range []struct {
		token, method, path, body string
		status                    int
		words                     string
	}{
		{owner, "GET", "/segments/count?consistency=linearizable", "", 200, drafted},
		{team, "GET", "/segments/count", "", 200, "[]"},
		{team, "GET", "/segments/count?prefix=crm", "", 200, "[]"},
		{team, "GET", "/segments", "", 200, `"total":0`},
		{team, "GET", "/users/ann", "", 200, `"segments":[]`},
		{team, "POST", "/users/lookup", `{"IDs":["ann"]}`, 200, `"segments":[]`},
		{team, "GET", "/segments/" + drafted + "/count", "", 403, ""},
		{team, "DELETE", "/segments/" + drafted, "", 403, ""},
		{admin, "POST", "/users", write, 400, "temporary segment"},
		{admin, "DELETE", "/users/ann/segments/" + drafted, "", 400, "temporary segment"},
		{admin, "PUT", "/segments/" + drafted + "/watch", "", 400, "temporary segment"},
	} {
		if err := harness.WantReply(c.method, s.Nodes[0].Base+c.path, c.body, c.status, c.words, c.token); err != nil {
			t.Errorf("%s %s: %v", c.method, c.path, err)
		}
	}
	harness.Eventually(t, time.Minute, "the draft's row", func() error { return postgres.TryExecute(s.database, `SELECT 1 / count(*) FROM users`) })
	harness.Command(t, "export", "--dsn", s.database, "--no-wait").Want(t, 0, "exported 0 memberships")
	harness.Command(t, "export", "--dsn", s.database, "--no-wait", "--segment", drafted).Want(t, 1, "temporary segment")
}

func TestARefusedErasureStaysOutOfTheFeed(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{Shards: 1})
	s.put("buyers", "30d", "dan")
	id, _ := s.beginDraft("vip", "Accept: */*", "dan", "eve")
	s.await(http.MethodGet, "/copy", "", http.StatusOK, `"stage":"copied"`)
	postgres.Execute(t, s.database, `CREATE TABLE orders (id text COLLATE "C", segment text COLLATE "C", FOREIGN KEY (id, segment) REFERENCES users);
		INSERT INTO orders VALUES ('dan', 'buyers')`)
	s.run("rm", "dan", "--suppress", "never").Want(t, 0, "")
	s.AwaitFinding(finding.RowsRefused, "")
	s.await(http.MethodPost, "/segments/vip/replace?upload="+id, `{"memberships":2}`, http.StatusOK, "")
	s.crm.Await(0, "eve")
	if said := s.run("changes"); strings.Contains(said.Stdout, "dan") {
		t.Error(said.Stdout)
	}
}

func TestAnErasureEndsAlthoughTheDatabaseCannotStoreAnID(t *testing.T) {
	harness.ParallelLight(t)
	other := postgres.NewDatabase(t)
	address, err := url.Parse(other)
	if err != nil {
		t.Fatal(err)
	}
	address.Path += "_latin1"
	postgres.Execute(t, other, `CREATE DATABASE `+address.Path[1:]+` TEMPLATE template0 ENCODING LATIN1 LC_COLLATE 'C' LC_CTYPE 'C'`)
	s := &site{Cluster: harness.NewCluster(t, 1, harness.Settings{PostgresURL: address.String()}), t: t}
	s.StartAll()
	s.put("buyers", "30d", "Åse", "łukasz")
	s.run("erase", "--suppress", "none", "--wait", "--json", harness.WriteInput(t, "leavers.csv", "id\nÅse\nłukasz\n")).Want(t, 0, `"postgres":"deleted"`)
}

func TestADryRunFailsWhereTheRunWould(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{Cluster: harness.NewCluster(t, 1, harness.Settings{More: "write: {protected_segments: [optout], lifetime_max: 30d}\n"}), t: t}
	s.StartAll()
	s.WaitReady(s.Nodes...)
	for command, status := range map[string]int{
		"import --segment optout --expires-in never --replace": 1,
		"import --segment other --expires-in never --replace":  0,
		"import --segment optout --expires-in 31d":             1,
		"import --segment optout --expires-in 29d":             0,
		"erase --suppress 31d":                                 1,
		"erase --suppress 29d":                                 0,
	} {
		file := harness.WriteInput(t, "list.csv", "id\n"+strings.ReplaceAll(command, " ", "")+"\n")
		s.run(append(strings.Fields(command), file, "--dry-run")...).Want(t, status, "")
		s.run(append(strings.Fields(command), file)...).Want(t, status, "")
	}
}

func TestASegmentThatIsAlwaysReplacedLetsTheCheckEnd(t *testing.T) {
	harness.ParallelHeavy(t)
	s := startSite(t, harness.Settings{Shards: 1, Postgres: map[string]string{"check_every": "10s"}})
	s.put("constants", "never", "constant")
	harness.Eventually(t, 2*time.Minute, "a check that finds the copy equal", func() error {
		for range 20 {
			s.put("next", "30d", "u1")
			s.await(http.MethodPost, "/segments/vip/replace", `{"with":"next"}`, http.StatusOK, "")
		}
		return harness.WantReply(http.MethodGet, s.Nodes[0].Base+"/cluster", "", http.StatusOK, `"equalAt"`)
	})
}
