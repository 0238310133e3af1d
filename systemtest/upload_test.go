package systemtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/internal/testenv/pgtest"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/tools/importer"
	"headcount/tools/source"
)

// interrupting runs a command, and calls meanwhile before the first request whose URI has some words.
func (s *site) interrupting(words string, meanwhile func(), args ...string) harness.Result {
	once := sync.OnceFunc(meanwhile)
	return harness.Command(s.t, append(args, "--url", s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if strings.Contains(r.RequestURI, words) {
			once()
		}
		node.ServeHTTP(w, r)
	}))...)
}

// importing returns the command that imports rows of an ID and a title.
func importing(t *testing.T, rows string, flags ...string) []string {
	file := harness.WriteInput(t, "in.csv", "id,segment\n"+strings.ReplaceAll(rows, " ", "\n"))
	return append([]string{"import", "--expires-in", "30d", file}, flags...)
}

func (s *site) awaitNoDraftRows() {
	s.t.Helper()
	harness.Eventually(s.t, 2*time.Minute, "the end of the drafts", func() error {
		return postgres.TryExecute(s.database, `SELECT 1 / (count(*) = 0)::integer FROM (SELECT FROM headcount_drafts UNION ALL SELECT FROM users WHERE segment LIKE '%.new-%') AS rows`)
	})
}

func TestAnImportUndoesNothingThatCameLater(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.interrupting("/users?upload", func() {
		s.await(http.MethodPost, "/users?order_by=at", `{"ID":"di","segment":"vip","at":7}`, http.StatusCreated, "")
		s.run("rm", "bob", "--suppress", "none")
		s.run("rm", "cy", "vip")
	}, importing(t, "ann,a bob,a ann,vip bob,vip cy,vip", "--replace")...).Want(t, 0, "kept 1 addition, 1 removal and 1 erasure")
	s.awaitMembers("ann", "di")
	s.crm.Await(0, "ann", "di")
	wantCounts(t, s.Nodes[0], "", map[string]int{"a": 1, "vip": 2})

	t.Log("a removal in the list does not undo a later addition")
	file := harness.WriteInput(t, "in.ndjson", `{"ID":"ann"}
{"ID":"di"}
{"ID":"di","remove":true}
{"ID":"ed","remove":true}
{"ID":"ann","remove":true}
{"ID":"ann"}`)
	s.interrupting("/users?upload", func() { s.put("vip", "1d", "ed") }, "import", "--replace", "--segment", "vip", file).Want(t, 0, "replaced")
	s.awaitMembers("ann", "ed")

	t.Log("a plain import")
	s.interrupting("/users?upload", func() { s.run("rm", "ed", "--suppress", "none") }, importing(t, "ed,vip fay,vip")...).Want(t, 0, "kept 1 erasure")
	s.awaitMembers("ann", "fay")

	t.Log("a newer list wins, and so does an emptying")
	for _, step := range []string{"/users?upload", "/replace?upload"} {
		result := s.interrupting(step, func() {
			s.run(importing(t, "new,vip", "--replace")...).Want(t, 0, "replaced")
			s.run("empty", "a")
		}, importing(t, "old,a old,vip old,z", "--replace", "--max-shrink", "90%")...)
		result.Want(t, 1, `"vip" was emptied, renamed, or replaced with a newer list`)
		result.Want(t, 1, "refused to replace 2 segments")
		s.awaitMembers("new")
		wantCounts(t, s.Nodes[0], "", map[string]int{"vip": 1, "z": 1})
	}

	t.Log("the source of an audience is replaced during a round")
	s.run("saved", "put", "r", "z").Want(t, 0, "saved")
	s.interrupting("/users?upload", func() { s.run(importing(t, "next,z", "--replace")...) }, "saved", "sync", "r", "--to", "vip").Want(t, 0, "1 now")
	s.awaitMembers("old")

	t.Log("a round writes an erased user nowhere, so it may be killed at any time")
	harness.Command(t, "saved", "sync", "r", "--to", "vip", "--url", s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/users" {
			s.run("rm", "next", "--suppress", "none")
			defer s.await(http.MethodGet, "/users/next?consistency=linearizable", "", http.StatusOK, `"segments":[]`)
		}
		node.ServeHTTP(w, r)
	})).Want(t, 0, "0 now")
}

func TestAnErasureStandsWhileASourceIsSilentOrAnImportRests(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	named := sync.OnceFunc(func() {
		s.run("rm", "bob", "--suppress", "none")
		s.put("vip", "30d", "al")
		harness.WriteText(t, "id,expiry\nann,never\nbob,never\n", pipe)
	})
	harness.Command(t, "import", "--replace", "--segment", "vip", pipe, "--url", s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		node.ServeHTTP(w, r)
		if strings.HasPrefix(r.URL.Path, "/uploads/") {
			named()
		}
	})).Want(t, 0, "replaced")
	s.awaitMembers("al", "ann")

	state := filepath.Join(t.TempDir(), "state")
	command := importing(t, "cy,vip di,vip", "--state", state)
	harness.Command(t, append(command, "--url", s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/users" {
			if text, err := os.ReadFile(state); !strings.Contains(string(text), r.URL.Query().Get("upload")) {
				t.Errorf("a kill now would lose the upload: %q, %v", text, err)
			}
			node = http.NotFoundHandler()
		}
		node.ServeHTTP(w, r)
	}))...).Want(t, 1, "start the import again")
	s.run("rm", "cy", "--suppress", "none")
	s.run(command...).Want(t, 0, "kept 1 erasure")
	s.awaitMembers("al", "ann", "di")
}

func TestAnOptOutStandsWhileAQueryRuns(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	holder := pgtest.Connect(t, s.database)
	if _, err := holder.Exec(t.Context(), `SELECT pg_advisory_lock(1)`); err != nil {
		t.Fatal(err)
	}
	output := filepath.Join(s.Dir, "import.out")
	importer := harness.StartProcess(t, "import", output, output, "import", "--replace", "--segment", "vip", "--url", s.Nodes[0].Base,
		"--from", "postgres", "--dsn", s.database, "--query", `SELECT 'ann', NULL, 'never' FROM pg_advisory_lock(1)`)
	t.Cleanup(importer.Kill)
	harness.Eventually(t, time.Minute, "the query", func() error {
		return holder.QueryRow(t.Context(), `SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))`).Scan()
	})
	s.put("vip", "30d", "bob")
	if _, err := holder.Exec(t.Context(), `SELECT pg_advisory_unlock(1)`); err != nil {
		t.Fatal(err)
	}
	s.awaitMembers("ann", "bob")
}

func TestAnImportWarnsOfAnUploadThatBeginsLate(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.interrupting("/uploads", func() { time.Sleep(6 * time.Second) }, importing(t, "ann,vip")...).Want(t, 0, "to begin the upload, so the import may undo")
}

func TestAnImportWarnsOfATitleThatItLearnsLate(t *testing.T) {
	harness.ParallelLight(t)
	n := startAlone(t, harness.Settings{}, "")
	from, to := io.Pipe()
	time.AfterFunc(8*time.Second, func() {
		_, err := io.WriteString(to, "id,segment,expiry\nann,vip,never\n")
		to.CloseWithError(err)
	})
	var out strings.Builder
	err := importer.Run(t.Context(), importer.Options{URL: n.Base, From: &source.File{From: from}, Replace: true, Out: &out})
	if err != nil || !strings.Contains(out.String(), `first read the title "vip"`) {
		t.Errorf("%v, after %q", err, &out)
	}
}

func TestAnAbandonedUploadGoesByItself(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.put("vip", "30d", "ann")
	headcount, err := client.New(client.Options{RetriesMax: 10}, s.Nodes[0].Base)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	begin := func(id string) *client.Upload {
		u, err := headcount.BeginUpload(t.Context(), client.UploadOptions{Replace: true, Segments: []string{"vip"}, Lease: 15 * time.Second})
		if err == nil {
			_, err = u.WriteAll(t.Context(), slices.Values([]client.Change{{Membership: client.Membership{ID: id, Segment: "vip"}}}))
		}
		if err != nil {
			t.Fatal(err)
		}
		return u
	}
	renewed, abandoned := begin("bob"), begin("cy")
	harness.Eventually(t, time.Minute, "the end of the lease", func() error {
		return errors.Join(renewed.Renew(t.Context()), harness.WantReply("GET", s.Nodes[0].Base+"/users/cy?consistency=linearizable", "", 200, `"segments":[]`))
	})
	if _, err := abandoned.Replace(t.Context(), "vip"); !errors.Is(err, client.ErrNotApplied) || !strings.Contains(err.Error(), "has ended") {
		t.Errorf("after its lease: %v", err)
	}
	for range 2 {
		if _, err := renewed.Replace(t.Context(), "vip"); err != nil {
			t.Fatal(err)
		}
	}
	s.awaitMembers("bob")
	s.awaitNoDraftRows()
}

func TestADraftLeavesARestoredDatabase(t *testing.T) {
	harness.ParallelLight(t)
	server := postgres.StartOwn(t)
	s := startSite(t, harness.Settings{PostgresURL: server.Database, Postgres: map[string]string{"window_bytes_max": "0", "flush_rows_max": "20"}})
	file, _ := listOf(t, 1, 300)
	command := []string{"import", "--replace", "--segment", "vip", "--expires-in", "never", file}
	var restore func()
	s.interrupting("/replace?upload", func() {
		s.awaitCopy()
		restore = server.BackUp()
	}, command...).Want(t, 0, "replaced")
	waitCopied(t, s.Nodes[0])
	restore()
	s.AwaitFinding(finding.PostgresGap, "")
	if postgres.Number(t, s.database, `SELECT count(*) FROM headcount_drafts`) == 0 {
		t.Fatal("the backup has no draft")
	}
	s.run(command...).Want(t, 0, "replaced")
	waitCopied(t, s.Nodes[0])
	s.run("verify", "--close-gaps", "--dsn", s.database).Want(t, 0, "")
	s.awaitNoDraftRows()
}

func TestAReceiverForgetsAUserWhoseErasureOvertakesARepeatedReplacement(t *testing.T) {
	harness.ParallelLight(t)
	server := postgres.StartOwn(t)
	s := startSite(t, harness.Settings{Shards: 1, PostgresURL: server.Database, Postgres: map[string]string{"flush_rows_max": "20", "check_every": "1s"}})
	s.crm.Lists = true
	s.put("vip", "30d", "ann")
	s.crm.Await(0, "ann")
	s.awaitClaim()
	s.stall(`NEW.aside #> '{jobs,0,steps}' = '1'`)
	restore := server.BackUp()
	s.stall("false")
	file, members := listOf(t, 1, 200)
	s.run("import", "--replace", "--segment", "vip", "--expires-in", "never", file).Want(t, 0, "replaced")
	s.awaitList(members)
	restore()
	s.run("rm", "u7", "--suppress", "none").Want(t, 0, "erased")
	delete(members, "u7")
	harness.Eventually(t, time.Minute, "the erasure", func() error {
		return postgres.TryExecute(s.database, `SELECT 1 / count(*) FROM headcount_cursor WHERE aside -> 'through' > aside #> '{jobs,0,entry}'`)
	})
	s.stall("false")
	s.awaitList(members)
}

func TestAnImportDoesNotOutliveOlderDisks(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 1, harness.Settings{})
	c.StartAll()
	s, n := &site{Cluster: c, t: t}, c.Nodes[0]
	s.put("vip", "30d", "ann")
	whileDown := func(do func() error) func() {
		return sync.OnceFunc(func() {
			c.Kill(n)
			if err := do(); err != nil {
				t.Error(err)
			}
			c.Start(n)
			c.WaitReady(n)
		})
	}
	steps := map[string]func(){
		"/users":                whileDown(func() error { return os.CopyFS(n.Data+".old", os.DirFS(n.Data)) }),
		"/segments/vip/replace": whileDown(func() error { return cmp.Or(os.RemoveAll(n.Data), os.Rename(n.Data+".old", n.Data)) }),
	}
	harness.Command(t, importing(t, "bob,vip cy,vip", "--replace", "--url", s.through(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Query().Has("upload") {
			steps[r.URL.Path]()
		}
		node.ServeHTTP(w, r)
	}))...).Want(t, 1, "only 0 of the upload's 2 memberships")
	wantCounts(t, n, "", map[string]int{"vip": 1})
}

func TestAnUploadLeavesTheLastMemory(t *testing.T) {
	t.Parallel()
	members, _ := listOf(t, 1, 1_600_000)
	var titles []string
	for i := range 60_000 {
		titles = append(titles, fmt.Sprint("ann,s", i))
	}
	for name, c := range map[string]struct {
		command []string
		says    string
	}{
		"members": {[]string{"import", "--replace", "--segment", "vip", "--expires-in", "30d", members}, "1600000 records need up to 33.6 MiB"},
		"titles":  {importing(t, strings.Join(titles, " "), "--replace"), "memory is short"},
	} {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			n := startAlone(t, harness.Settings{Shards: 1, More: "write: {memory_bytes_max: 96MiB}\n"}, "")
			var over atomic.Bool
			var opting sync.WaitGroup
			optedOut := 0
			opting.Go(func() {
				for ; !over.Load(); time.Sleep(50 * time.Millisecond) {
					optedOut++
					if err := harness.WantReply("POST", n.Base+"/users", fmt.Sprintf(`{"ID":"u%d","segment":"optout"}`, optedOut), 201, ""); err != nil {
						t.Error(err)
					}
				}
			})
			result := harness.Command(t, append(c.command, "--url", n.Base)...)
			over.Store(true)
			opting.Wait()
			result.Want(t, 1, c.says)
			wantCounts(t, n, "", map[string]int{"optout": optedOut})
			harness.Command(t, importing(t, "ann,vip", "--replace", "--url", n.Base)...).Want(t, 0, "replaced")
		})
	}
}

func TestBadRequestsOfAnUpload(t *testing.T) {
	harness.ParallelLight(t)
	n := startAlone(t, harness.Settings{}, "")
	reply, err := harness.Send(t.Context(), harness.Request{Method: "POST", URL: n.Base + "/uploads", Body: []byte(`{"kind":"replace","segments":["vip"]}`)})
	if err != nil {
		t.Fatal(err)
	}
	id := strings.Split(string(reply.Body), `"`)[3]
	const ann = `{"ID":"ann","segment":"vip"}`
	for _, c := range []struct {
		path, body string
		status     int
		says       string
	}{
		{"/uploads", `{}`, 400, "kind"},
		{"/uploads", `{"kind":"add","lease":"2d"}`, 400, "5s to 1d"},
		{"/uploads", `{"kind":"add","segments":["vip"]}`, 400, "only an upload of the kind replace"},
		{"/uploads/@", `{"segments":"vip"}`, 400, "must be an array"},
		{"/users?upload=", ann, 400, "malformed"},
		{"/users?upload=00000000000002", ann, 404, "has ended"},
		{"/users?upload=@&order_by=at", ann, 400, "order_by cannot be used"},
		{"/users?upload=@", `{"ID":"ann","segment":"vip","remove":true}`, 400, "no removals"},
		{"/users?upload=@", `{"ID":"ann","segment":"other"}`, 409, "name it first"},
		{"/users?upload=@", ann, 200, `"created":1`},
		{"/segments/other/replace?upload=@", `{"memberships":1}`, 409, "name it first"},
		{"/segments/vip/replace?upload=@", `{}`, 400, "memberships"},
		{"/segments/vip/replace?upload=@", `{"memberships":1}`, 200, "replaced"},
		{"/users?upload=@", ann, 409, "already"},
		{"/uploads/@/end", ``, 200, id},
		{"/uploads/@", `{}`, 404, "has ended"},
	} {
		if err := harness.WantReply("POST", n.Base+strings.Replace(c.path, "@", id, 1), c.body, c.status, c.says); err != nil {
			t.Error(err)
		}
	}
	wantCounts(t, n, "", map[string]int{"vip": 1})
}
