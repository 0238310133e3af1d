package systemtest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"headcount/client"
	"headcount/systemtest/internal/harness"
)

// A recipe is a server of docs/CLIENTS.md or examples/README.md, with changes to its command. Its code and its command are
// the first ones after its heading.
type recipe struct {
	name, heading, program string
	replace                []string // pairs of texts
	restarts               bool     // it has no signal to reload
}

const (
	wsgi = "Tagging page views"

	// visitorsMax bounds the load on a server. Each visitor is in one of ownSegments, by which a lookup is checked.
	visitorsMax = 60_000
	ownSegments = 997
)

var recipes = []recipe{
	{name: "gunicorn", heading: wsgi, program: "gunicorn"},
	{name: "gunicorn-threads", heading: wsgi, program: "gunicorn", replace: []string{"--preload", "--preload --threads 8"}},
	{name: "gunicorn-gevent", heading: wsgi, program: "gunicorn", replace: []string{"--preload", "--preload -k gevent"}},
	{name: "gunicorn-gevent-lazy", heading: wsgi, program: "gunicorn", replace: []string{"--preload", "-k gevent"}},
	{name: "uwsgi", heading: wsgi, program: "uwsgi"},
	{name: "uwsgi-threads", heading: wsgi, program: "uwsgi", replace: []string{"--enable-threads", "--threads 4"}},
	{name: "uwsgi-without-threads", heading: wsgi, program: "uwsgi", replace: []string{"--enable-threads", ""}},
	{name: "uvicorn", heading: "uvicorn and asyncio", program: "uvicorn", restarts: true},
	{name: "node", heading: "Node.js with cluster", program: "node"},
}

// usedWhileLoading leaves a connection, a thread and a record for the workers to inherit.
const usedWhileLoading = `
with __import__("contextlib").suppress(HeadcountError):
    headcount.lookup("u0", within=1)
    writer.add("u0", "loading", "1d")
    writer.flush()
    writer.add("u1", "loading", "1d")
`

// webServer runs a recipe.
type webServer struct {
	*harness.Process
	t                      *testing.T
	recipe                 recipe
	dir, log, url, command string
}

func startWebServer(t *testing.T, r recipe, nodes ...string) *webServer {
	harness.Installed(t, r.program)
	pages := harness.ReadText(t, "../docs/CLIENTS.md") + harness.ReadText(t, "../examples/README.md")
	_, section, _ := strings.Cut(pages, "## "+r.heading+"\n")
	app := regexp.MustCompile("(?s)```(python|js)\n(.*?)```").FindStringSubmatch(section)
	command := regexp.MustCompile("(?s)```sh\n(" + r.program + " .*?)```").FindStringSubmatch(section)
	port := fmt.Sprint(harness.FreePorts(t, 1))
	s := &webServer{t: t, recipe: r, dir: t.TempDir(), log: filepath.Join(t.ArtifactDir(), "server.log"), url: "http://127.0.0.1:" + port}
	s.command = strings.NewReplacer(append(r.replace, "8080", port)...).Replace(command[1])

	// With a longer interval, each reload and stop finds tags that are not sent yet.
	code := strings.NewReplacer("http://127.0.0.1:8000", nodes[0], "http://127.0.0.1:8001", nodes[1], "http://127.0.0.1:8002", nodes[2], "8080", port,
		`"visitors"`, fmt.Sprintf("%q", "visitors-"+r.name), "drop_when_full=True", "drop_when_full=True, interval=1", "dropWhenFull: true", "dropWhenFull: true, interval: 1",
	).Replace(app[2])
	extension := ".mjs"
	if app[1] == "python" {
		extension, code = ".py", code+usedWhileLoading
	}
	harness.WriteText(t, code, s.dir, "app"+extension)
	harness.WriteText(t, harness.ReadText(t, "../examples/headcount"+extension), s.dir, "headcount"+extension)
	s.start()
	t.Cleanup(func() {
		if s.Running() {
			syscall.Kill(-s.PID(), syscall.SIGKILL) // with its workers
			<-s.Done
		}
		if t.Failed() {
			t.Logf("the server's log ends with:\n%s", harness.LastLines([]byte(harness.ReadText(t, s.log)), 40))
		}
	})
	return s
}

func (s *webServer) start() {
	s.Process = harness.StartProgram(s.t, "sh", s.recipe.name, s.log, s.log, "-c", fmt.Sprintf("cd %q && exec %s", s.dir, s.command))
}

func (s *webServer) stop() {
	if err := s.Stop(syscall.SIGTERM, time.Minute); err != nil {
		s.t.Fatal(err)
	}
}

func (s *webServer) reload() {
	if s.recipe.restarts {
		s.stop()
		s.start()
	} else {
		s.Signal(syscall.SIGHUP)
	}
}

func (s *webServer) workers() []string {
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", s.PID()))
	return strings.Fields(string(children))
}

func (s *webServer) reported() int { return strings.Count(harness.ReadText(s.t, s.log), "lost a tag") }

// view returns the segments that the server has looked up, nil if its lookup has failed, or an error if it has not answered.
func (s *webServer) view(user int) (segments map[string]int64, err error) {
	visitor := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}
	reply, err := visitor.Get(fmt.Sprintf("%s/?u%d", s.url, user))
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if reply.StatusCode != http.StatusOK {
		s.t.Errorf("a page view got %s: %s", reply.Status, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &segments)
	}
	return segments, err
}

// Each server is reloaded twice and then stopped, all under load.
func TestServersLoseNoTagAndMixNoReplies(t *testing.T) {
	harness.ParallelHeavy(t)
	c := harness.StartCluster(t, harness.Settings{})
	headcount, err := client.New(client.Options{RetriesMax: 10}, harness.Bases(c.Nodes)...)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	_, err = headcount.PutAll(t.Context(), func(yield func(client.Membership) bool) {
		for user := 0; user < visitorsMax && yield(client.Membership{ID: fmt.Sprint("u", user), Segment: fmt.Sprint("own-", user%ownSegments)}); {
			user++
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	harness.WaitConverging(t, "all nodes knowing the visitors", func() error { return harness.Converged(t, c.Nodes, c.Shards()) })

	for _, r := range recipes {
		t.Run(r.name, func(t *testing.T) {
			if r.name == "uwsgi-threads" {
				// Before 2.0.25, a worker hangs if the signal finds its first thread with the GIL. The master then kills it.
				r.replace = slices.Concat(r.replace, []string{"--master", "--master --worker-reload-mercy 3"})
			}
			s := startWebServer(t, r, harness.Bases(c.Nodes)...)
			load := startVisiting(s)
			for range 2 {
				load.awaitLookups(1000)
				before := s.workers()
				s.reload()
				harness.Eventually(t, time.Minute, "new workers", func() error {
					if now := s.workers(); len(now) < 2 || slices.ContainsFunc(now, func(pid string) bool { return slices.Contains(before, pid) }) {
						return fmt.Errorf("they were %v, and are %v", before, now)
					}
					return nil
				})
			}
			load.awaitLookups(1000)
			s.stop()
			answered := load.stop()

			users, err := headcount.Users(t.Context(), answered, client.Linearizable())
			if err != nil {
				t.Fatal(err)
			}
			untagged := slices.DeleteFunc(users, func(u client.User) bool {
				return slices.ContainsFunc(u.Segments, func(s client.UserSegment) bool { return s.Title == "visitors-"+r.name })
			})
			t.Logf("%d views were answered, %d with a lookup", len(answered), load.lookups.Load())
			if len(untagged) > 0 || s.reported() > 0 {
				t.Errorf("%d tags are missing, and %d were reported", len(untagged), s.reported())
			}
		})
	}
}

// visiting is page views of ever new users, each of which checks its lookup.
type visiting struct {
	t       *testing.T
	lookups atomic.Int64
	stop    func() (answered []string)
}

func startVisiting(s *webServer) *visiting {
	v := &visiting{t: s.t}
	ctx, cancel := context.WithCancel(s.t.Context())
	var visitors sync.WaitGroup
	var next atomic.Int64
	var mu sync.Mutex
	var answered []string
	for range 8 {
		visitors.Go(func() {
			for user := int(next.Add(1)); user < visitorsMax && ctx.Err() == nil; user = int(next.Add(1)) {
				segments, err := s.view(user)
				if err != nil {
					time.Sleep(50 * time.Millisecond) // the server starts or stops
					continue
				}
				mu.Lock()
				answered = append(answered, fmt.Sprint("u", user))
				mu.Unlock()
				if segments == nil {
					continue
				}
				v.lookups.Add(1)
				if segments[fmt.Sprint("own-", user%ownSegments)] == 0 {
					s.t.Errorf("the lookup of u%d gave %v", user, segments)
				}
			}
		})
	}
	v.stop = func() []string {
		cancel()
		visitors.Wait()
		return answered
	}
	s.t.Cleanup(func() { v.stop() })
	return v
}

func (v *visiting) awaitLookups(more int64) {
	want := v.lookups.Load() + more
	harness.Eventually(v.t, time.Minute, "page views", func() error {
		if have := v.lookups.Load(); have < want {
			return fmt.Errorf("%d of %d had a lookup", have, want)
		}
		return nil
	})
}

// The cluster is down when a server stops. The server must wait for its writers' reports.
func TestServersReportTheirTagsDuringAnOutage(t *testing.T) {
	harness.ParallelHeavy(t)
	down := "http://" + harness.Loopback(harness.FreePorts(t, 1))
	var running sync.WaitGroup
	defer running.Wait()
	for _, r := range recipes {
		running.Go(func() {
			t.Run(r.name, func(t *testing.T) {
				s := startWebServer(t, r, down, down, down)
				const views = 50
				for user := range views {
					harness.Eventually(t, time.Minute, "a page view", func() error {
						_, err := s.view(user)
						return err
					})
				}
				s.stop()
				if s.reported() != views {
					t.Errorf("%d of %d tags were reported", s.reported(), views)
				}
			})
		})
	}
}

// Each case of gevent_patches.py patches at another time, and gives 200 records to a writer, over TLS.
func TestGeventMayPatchAtAnyTime(t *testing.T) {
	harness.Installed(t, "gunicorn") // it is installed together with gevent
	harness.ParallelLight(t)
	certs := harness.MakeCerts(t)
	n := harness.StartOneNode(t, harness.Settings{More: fmt.Sprintf("http: {tls: accept}\nsecurity: {certs: %q}\n", certs)})
	for _, when := range []string{"before-import", "before-use", "after-use", "after-fork", "before-fork"} {
		t.Run(when, func(t *testing.T) {
			log := filepath.Join(t.ArtifactDir(), "python.log")
			p := harness.StartProgram(t, "env", when, log, log, "PYTHONPATH=../examples", "timeout", "120", "/usr/bin/python3", "-B", "-Wignore",
				"testdata/gevent_patches.py", "https://"+n.HTTP, filepath.Join(certs, "ca.crt"), when)
			<-p.Done
			if said := harness.ReadText(t, log); p.Err != nil || said != "" {
				t.Errorf("%v:\n%s", p.Err, said)
			}
			if err := harness.WantReply(http.MethodGet, n.Base+"/segments/"+when+"/count?consistency=linearizable", "", http.StatusOK, `"usersCount":200`); err != nil {
				t.Error(err)
			}
		})
	}
}
