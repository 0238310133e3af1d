package systemtest

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// Imports of both programs begin on a released cluster, send while each node is upgraded under load, and end on the
// upgraded cluster. Their segments must have every user of the file, except for those who were suppressed on the way.
func TestUpgradeDuringImports(t *testing.T) {
	old := lastRelease.program(t)
	harness.ParallelHeavy(t)
	s := &site{t: t, database: postgres.NewDatabase(t), crm: follow.StartCRM(t)}
	s.Cluster = startReleased(t, old, harness.Settings{Shards: 3, PostgresURL: s.database, More: follow.Allowed + s.crm.Section})
	follow.Watch(t, s.Nodes[0], "vip")
	s.put("vip", "never", "leaves")
	s.put("replaced", "never", "leaves")
	load := workload.Start(t, harness.Bases(s.Nodes), workload.Background(t))

	const (
		first = 10_000_000     // beyond the users of the load
		last  = first + 35_000 // a request for each node, and one for the upgraded cluster
	)
	file, members := listOf(t, first, last)
	imports := []*steppedImport{
		s.startSteppedImport(old, "vip", file, "--replace"),
		s.startSteppedImport(old, withoutUpload, file, "--replace"),
		s.startSteppedImport(old, "added-by-old", file),
		s.startSteppedImport(harness.Program, "replaced", file, "--replace"),
		s.startSteppedImport(harness.Program, "added", file),
	}
	for round, n := range s.Nodes {
		for _, i := range imports {
			i.step()
		}
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		for _, number := range []int{first + round, last - round} {
			id := fmt.Sprint("u", number)
			s.await(http.MethodDelete, "/users/"+id+"?suppress=1h", "", http.StatusOK, "")
			delete(members, id)
		}
		n.Program = harness.Program
		s.Start(n)
		s.WaitReady(n)
	}
	for _, i := range imports {
		i.step()
		i.finish()
	}
	result := load.Finish()
	result.MustNotWait(t, 10*time.Second)

	s.awaitList(members)
	s.awaitNoDraftRows()
	s.run("verify", "--dsn", s.database).Want(t, 0, " 0 different")
	for _, i := range imports {
		wantPages(t, s.Nodes[0], i.title, members)
		s.run("empty", i.title).Want(t, 0, "emptied") // the model of the load lacks it
	}
	workload.Verify(t, s.Nodes, result.Model, 60, s.database)
}

// withoutUpload is the title of the import whose proxy blocks uploads.
const withoutUpload = "without-upload"

// steppedImport is a running import of one segment, whose bulk requests wait in a proxy until the test lets them pass.
type steppedImport struct {
	t       *testing.T
	title   string
	process *harness.Process
	waiting chan chan int // receiving lets a request pass, whose status then arrives on that channel
	opened  chan struct{} // closed when all requests may pass
}

func (s *site) startSteppedImport(program, title string, more ...string) *steppedImport {
	i := &steppedImport{t: s.t, title: title, waiting: make(chan chan int), opened: make(chan struct{})}
	var urls []string
	for _, n := range s.Nodes {
		urls = append(urls, serveSite(s.t, i.proxyTo(n)))
	}
	output := filepath.Join(s.t.TempDir(), "output")
	args := []string{"import", "--url", strings.Join(urls, ","), "--segment", title, "--expires-in", "never"}
	i.process = harness.StartProgram(s.t, program, "import", output, output, append(args, more...)...)
	s.t.Cleanup(func() {
		i.process.Kill()
		harness.ReportLog(s.t, "the import of "+title, output)
	})
	return i
}

func (i *steppedImport) proxyTo(n *harness.Node) http.HandlerFunc {
	node := forwardTo(n)
	return func(w http.ResponseWriter, r *http.Request) {
		if i.title == withoutUpload && strings.HasPrefix(r.URL.Path, "/uploads") {
			http.NotFound(w, r)
			return
		}
		if r.URL.Path != "/users" {
			node.ServeHTTP(w, r)
			return
		}
		status := make(chan int, 1)
		select {
		case i.waiting <- status:
		case <-i.opened:
		case <-i.t.Context().Done():
			return
		}
		reply := httptest.NewRecorder()
		node.ServeHTTP(reply, r)
		status <- reply.Code
		maps.Copy(w.Header(), reply.Header())
		w.WriteHeader(reply.Code)
		_, _ = reply.Body.WriteTo(w) // an import that has given up repeats the request
	}
}

// step lets requests pass until the cluster has acknowledged one.
func (i *steppedImport) step() {
	timeout := time.After(harness.CheckWithin)
	for {
		select {
		case status := <-i.waiting:
			if <-status == http.StatusOK {
				return
			}
		case <-i.process.Done:
			i.t.Fatalf("the import of %s has ended early: %v", i.title, i.process.Err)
		case <-timeout:
			i.t.Fatalf("the import of %s makes no progress", i.title)
		}
	}
}

// finish lets all requests pass, and wants the import to succeed.
func (i *steppedImport) finish() {
	close(i.opened)
	select {
	case <-i.process.Done:
	case <-time.After(harness.CheckWithin):
		i.t.Fatalf("the import of %s does not end", i.title)
	}
	if i.process.Err != nil {
		i.t.Fatalf("the import of %s: %v", i.title, i.process.Err)
	}
}
