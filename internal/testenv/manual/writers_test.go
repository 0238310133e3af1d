package manual

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/bench/local"
	"headcount/internal/testenv"
)

// Each language has a program in testdata that gives a script to its writer. The commands are:
//
//	add USER SEGMENT [ORDER]
//	remove USER SEGMENT [ORDER]
//	sleep SECONDS
//	await USER      waits, without a flush, until the user is in a segment
//	count SEGMENT   flushes, and prints "count" and the count at the writer's version
//	abort SECONDS   closes the writer with that timeout
//
// For each record that fails, the program prints the user, "not-applied" or "unknown", and the error's code or "-".
type writerProgram struct {
	name string
	run  func(t *testing.T, args ...string) string
}

type writerOptions struct {
	URLs       []string `json:"urls"`
	Token      string   `json:"token"`
	Interval   float64  `json:"interval"`   // 0: so long that it never ends
	RecordsMax int      `json:"recordsMax"` // 0: 100,000
	Drop       bool     `json:"drop"`
	RetryFor   float64  `json:"retryFor"` // 0: 120
}

func writerPrograms(t *testing.T) []writerProgram {
	built := filepath.Join(t.TempDir(), "writer")
	if said, err := exec.Command("go", "build", "-o", built, "./testdata/writer").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, said)
	}
	all := []writerProgram{{"go", func(t *testing.T, args ...string) string { return runIn(t, "", built, args...) }}}
	for _, l := range languages {
		all = append(all, writerProgram{l.block, func(t *testing.T, args ...string) string {
			return l.run(t, read(t, "internal/testenv/manual/testdata/writer"+l.extension), args...)
		}})
	}
	return all
}

// follow runs a script, in which @ stands for the name of the test, so that each test has its own users and segments.
func (p writerProgram) follow(t *testing.T, o writerOptions, script string) (printed string) {
	t.Helper()
	o.Interval, o.RecordsMax, o.RetryFor = cmp.Or(o.Interval, 3600), cmp.Or(o.RecordsMax, 100_000), cmp.Or(o.RetryFor, 120)
	options, _ := json.Marshal(o)
	file := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(script, "@", t.Name())), 0o644); err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(p.run(t, string(options), file), t.Name(), "@")
}

// numbered repeats a text for the numbers from first to last, which take the place of #.
func numbered(first, last int, text string) string {
	var all strings.Builder
	for i := first; i <= last; i++ {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i)))
	}
	return all.String()
}

// A post is a request of a writer, as a proxy has seen it.
type post struct {
	at      time.Time
	from    string
	records int
}

// recordPosts gives each post to the next handler, and whatever else to pass. The last handler takes all further posts.
func recordPosts(t *testing.T, pass http.HandlerFunc, handlers ...http.HandlerFunc) (url string, posts func() []post) {
	if len(handlers) == 0 {
		handlers = append(handlers, pass)
	}
	var mu sync.Mutex
	var seen []post
	url, _ = startProxy(t, []http.HandlerFunc{func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/users" {
			pass(w, r)
			return
		}
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		mu.Lock()
		handle := handlers[min(len(seen), len(handlers)-1)]
		seen = append(seen, post{time.Now(), r.RemoteAddr, bytes.Count(body, []byte(`"ID"`))})
		mu.Unlock()
		handle(w, r)
	}})
	return url, func() []post {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}
}

// The three writers do what docs/CLIENTS.md says. They reach real nodes through a proxy, which treats each post as a case says.
func TestWriters(t *testing.T) {
	testenv.Long(t, "waits for backoffs")
	cluster, o := startCluster(t, local.Options{Secure: "tokens"})
	const lateMax = 2 * time.Second
	var (
		pass      = forwardTo(o.Port)
		replyLost = func(_ http.ResponseWriter, r *http.Request) {
			pass(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		shortBound = func(w http.ResponseWriter, r *http.Request) { // so that the test need not wait for 25 seconds
			reply := httptest.NewRecorder()
			pass(reply, r)
			w.Header().Set("Headcount-Version", reply.Header().Get("Headcount-Version"))
			w.Header().Set("Headcount-Late-Max", fmt.Sprint(lateMax.Seconds()))
			w.Write(reply.Body.Bytes())
		}
		small = func(w http.ResponseWriter, r *http.Request) {
			if r.ContentLength > 4096 {
				refuse(http.StatusRequestEntityTooLarge)(w, r)
			} else {
				pass(w, r)
			}
		}
		webPage       = func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<p>Welcome") }
		otherJSON     = func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "[]") }
		comeBackLater = func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Retry-After", "60")
			refuse(http.StatusTooManyRequests)(w, r)
		}
	)
	sizes := func(want ...int) func(*testing.T, []post) {
		return func(t *testing.T, posts []post) {
			if !slices.EqualFunc(posts, want, func(p post, records int) bool { return p.records == records }) {
				t.Errorf("the posts are %v, want %v records", posts, want)
			}
		}
	}
	lastWaits := func(t *testing.T, posts []post) {
		if waited := posts[len(posts)-1].at.Sub(posts[1].at); waited < lateMax {
			t.Errorf("the last post came %v after the one whose reply was lost", waited)
		}
	}

	type handlers = []http.HandlerFunc
	programs := writerPrograms(t)
	for _, c := range []struct {
		name, script, prints string
		options              writerOptions
		proxy                handlers // nil: pass
		check                func(*testing.T, []post)
		only                 string // the names of some programs
	}{
		{name: "by time", options: writerOptions{Interval: 0.05}, script: "add @ s\nawait @\n"},
		{name: "by size", script: numbered(1, 10_000, "add @# s\n") + "await @1\nabort 60\n"},
		{name: "at the exit", options: writerOptions{Interval: 0.5}, script: "add @ s\n", check: sizes(1)},
		{name: "folds", script: strings.Repeat("add u1 @\nadd u2 @\n", 500) + "count @\n", prints: "count 2\n", check: sizes(2)},
		{
			name: "folds across no removal", script: "add u1 @\nremove u1 @\nadd u1 @\nadd u2 @\nremove u2 @\nremove u2 @\ncount @\n",
			prints: "count 1\n", check: sizes(5),
		},
		{name: "orders", script: "remove u1 @ 2\nadd u1 @ 1\nadd u2 @\ncount @\n", prints: "count 1\n", check: sizes(2, 1)},
		{name: "keeps its connection", script: numbered(1, 9, "add u# @\ncount @\n"), prints: numbered(1, 9, "count #\n"), check: func(t *testing.T, posts []post) {
			connections := map[string]bool{}
			for _, p := range posts {
				connections[p.from] = true
			}
			if len(connections) > 2 { // Node.js opens a second while it takes the first back
				t.Errorf("%d connections for %d posts", len(connections), len(posts))
			}
		}},
		{
			name: "more rejections than a reply names", script: numbered(1, 350, "add u# @\nadd bad# ..\n") + "count @\n",
			prints: numbered(1, 350, "bad# not-applied bad-segment\n") + "count 350\n",
		},
		{name: "all rejected", script: numbered(1, 150, "add bad# ..\n") + "abort 60\n", prints: numbered(1, 150, "bad# not-applied bad-segment\n")},
		{name: "a long name", script: "add u1 " + strings.Repeat("x", 129) + "\n", prints: "u1 not-applied -\n", check: sizes()},
		{name: "a wrong token", options: writerOptions{Token: "x"}, script: "add u1 @\nabort 60\n", prints: "u1 not-applied unauthorized\n", check: sizes(1)},
		{name: "no node", proxy: handlers{webPage}, options: writerOptions{RetryFor: 0.2}, script: "add u1 @\nabort 60\n", prints: "u1 unknown -\n"},
		{name: "no bulk reply", proxy: handlers{otherJSON}, script: "add u1 @\nabort 60\n", prints: "u1 unknown -\n"},
		{name: "a token from a file", only: "python js", options: writerOptions{Token: cluster.As.Token + "\n"}, script: "add u1 @\ncount @\n", prints: "count 1\n"},
		{name: "a long Retry-After", proxy: handlers{comeBackLater, pass}, script: "add u1 @\nabort 50\n", check: sizes(1, 1)},
		{
			name: "a removal waits after any 5xx", proxy: handlers{shortBound, refuse(524), shortBound},
			script: "add u1 @\ncount @\nadd u2 @\ncount @\nremove u2 @\ncount @\n", prints: "count 1\nu2 unknown -\ncount 1\ncount 1\n", check: lastWaits,
		},
		{name: "too large", proxy: handlers{small}, script: numbered(1, 300, "add u# @\n") + "count @\n", prints: "count 300\n"},
		{name: "waits when full", options: writerOptions{RecordsMax: 10}, script: numbered(1, 100, "add u# @\n") + "count @\n", prints: "count 100\n"},
		{
			name: "drops when full", options: writerOptions{RecordsMax: 10, Drop: true}, proxy: handlers{refuse(http.StatusTooManyRequests)},
			script: numbered(1, 30, "add u# @\n") + "abort 0.1\n",
			prints: numbered(11, 30, "u# not-applied dropped\n") + numbered(1, 10, "u# … -\n"), // unknown if the timeout cuts an attempt off
		},
		{name: "drops when closed", script: "abort 1\nadd u1 @\n", prints: "u1 not-applied dropped\n", check: sizes()},
		{
			name: "retries", proxy: handlers{replyLost, refuse(http.StatusTooManyRequests), refuse(http.StatusInternalServerError), pass},
			script: "add u1 @\ncount @\n", prints: "count 1\n", check: sizes(1, 1, 1, 1),
		},
		{
			name: "gives up", options: writerOptions{RetryFor: 1}, proxy: handlers{replyLost, refuse(http.StatusTooManyRequests)},
			script: "add u1 @\ncount @\nadd u2 @\ncount @\n", prints: "u1 unknown -\ncount …\nu2 not-applied -\ncount …\n",
		},
		{
			name: "a removal waits for a lost addition", proxy: handlers{shortBound, replyLost, shortBound},
			script: "add u1 @\ncount @\nadd u2 @\ncount @\nremove u2 @\ncount @\n", prints: "count 1\ncount 2\ncount 1\n", check: lastWaits,
		},
		{
			name: "a mixed batch waits for itself", proxy: handlers{shortBound, replyLost, shortBound},
			script: "add u1 @\ncount @\nadd u2 @\nremove u2 @\ncount @\n", prints: "count 1\ncount 1\n", check: lastWaits,
		},
		{
			name: "ordered changes do not wait", proxy: handlers{replyLost, pass},
			script: "add u1 @ 1\nremove u1 @ 2\nabort 20\n", check: sizes(2, 2),
		},
		{name: "a fork", only: "python", script: "add u1 @\ncount @\nadd u2 @\nfork\nadd u3 @\n", prints: "count 1\n", check: sizes(1, 1, 1)},
	} {
		for _, p := range programs {
			if c.only != "" && !strings.Contains(c.only, p.name) {
				continue
			}
			t.Run(c.name+"/"+p.name, func(t *testing.T) {
				proxy, posts := recordPosts(t, pass, c.proxy...)
				c.options.URLs, c.options.Token = []string{proxy}, cmp.Or(c.options.Token, cluster.As.Token)
				if printed := p.follow(t, c.options, c.script); !matches(c.prints, printed) {
					t.Errorf("it printed:\n%s\nwant:\n%s", printed, c.prints)
				}
				if c.check != nil {
					c.check(t, posts())
				}
			})
		}
	}
}
