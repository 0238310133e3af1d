package manual

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// A driver is a program in testdata that gives a script to the client of its language. These commands are calls:
//
//	put USER SEGMENT [ORDER]      prints "done", or the outcome
//	delete USER SEGMENT [ORDER]   the same
//	erase USER [never]            the same; with never, it suppresses the user
//	lookup USER [WITHIN]          prints "in" and the segments at the last call's version, or "failed"
//	disconnect                    closes the client
//
// These are for its writer, which prints the user and the outcome of each record that fails:
//
//	add USER SEGMENT [ORDER]
//	remove USER SEGMENT [ORDER]
//	sleep SECONDS
//	await USER                    waits, without a flush, until the user is in a segment
//	count SEGMENT                 flushes, and prints "count" and the count at the writer's version
//	close SECONDS                 closes the writer with that timeout
//
// An outcome is "not-applied" or "unknown", and the error's code or "-". A driver whose options are refused prints "refused".
type driver struct {
	name string
	run  func(t *testing.T, variables []string, args ...string) string
}

type clientOptions struct {
	URLs       []string `json:"urls"`
	Token      string   `json:"token"`
	Attempts   int      `json:"attempts"` // 0: 3
	Timeout    float64  `json:"timeout"`  // 0: 10
	Exact      bool     `json:"exact"`
	Interval   float64  `json:"interval"`   // 0: so long that it never ends
	RecordsMax int      `json:"recordsMax"` // 0: 100,000
	Drop       bool     `json:"drop"`
	RetryFor   float64  `json:"retryFor"` // 0: 120

	variables []string // of the environment
}

func buildDrivers(t *testing.T) []driver {
	built := filepath.Join(t.TempDir(), "driver")
	if said, err := exec.Command("go", "build", "-o", built, "./testdata/driver").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, said)
	}
	all := []driver{{"go", func(t *testing.T, variables []string, args ...string) string {
		return runIn(t, "", "env", slices.Concat(variables, []string{built}, args)...)
	}}}
	for _, l := range languages {
		all = append(all, driver{l.block, func(t *testing.T, variables []string, args ...string) string {
			return l.runWith(t, variables, read(t, "internal/testenv/manual/testdata/driver"+l.extension), args...)
		}})
	}
	return all
}

// forEach runs a subtest for each driver, all at once.
func forEach(t *testing.T, drivers []driver, name string, test func(*testing.T, driver)) {
	var running sync.WaitGroup
	for _, d := range drivers {
		running.Go(func() { t.Run(name+"/"+d.name, func(t *testing.T) { test(t, d) }) })
	}
	running.Wait()
}

// follow runs a script, in which @ stands for the name of the test, so that each test has its own users and segments.
func (d driver) follow(t *testing.T, o clientOptions, script string) (printed string) {
	t.Helper()
	o.Attempts, o.Timeout = cmp.Or(o.Attempts, 3), cmp.Or(o.Timeout, 10)
	o.Interval, o.RecordsMax, o.RetryFor = cmp.Or(o.Interval, 3600), cmp.Or(o.RecordsMax, 100_000), cmp.Or(o.RetryFor, 120)
	options, _ := json.Marshal(o)
	file := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(script, "@", t.Name())), 0o644); err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(d.run(t, o.variables, string(options), file), t.Name(), "@")
}

// want runs a script, which must print what is given, by the rules for pages.
func (d driver) want(t *testing.T, o clientOptions, script, prints string) {
	t.Helper()
	if printed := d.follow(t, o, script); !matches(prints, printed) {
		t.Errorf("it printed:\n%.2000s\nwant:\n%.2000s", printed, prints)
	}
}

// numbered repeats a text for the numbers from first to last, which take the place of #.
func numbered(first, last int, text string) string {
	var all strings.Builder
	for i := first; i <= last; i++ {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i)))
	}
	return all.String()
}

type handlers = []http.HandlerFunc

// A scenario is a script that all three clients follow. They reach real nodes through a proxy.
type scenario struct {
	name, script, prints string
	options              clientOptions
	only                 string // the names of some drivers, for what the other languages do not have

	proxy handlers                    // each takes one request, and the last all further ones; nil: they are passed on
	path  string                      // of the requests that proxy takes and check sees, with what lies below; "": writes
	urls  func(proxy string) []string // nil: the proxy's
	check func(*testing.T, []post)

	// heldReply is the number, from 1, of a write that takes effect, but whose reply waits for a lookup of the [releaser].
	heldReply int
}

// releaser is a part of a user's ID: see [scenario.heldReply].
const releaser = "Releaser"

func (s scenario) run(t *testing.T, drivers []driver, pass http.HandlerFunc, token string) {
	chosen := slices.DeleteFunc(slices.Clone(drivers), func(d driver) bool { return s.only != "" && !strings.Contains(s.only, d.name) })
	forEach(t, chosen, s.name, func(t *testing.T, d driver) {
		proxy, posts := s.startProxy(t, pass)
		o := s.options
		o.URLs, o.Token = []string{proxy}, cmp.Or(o.Token, token)
		if s.urls != nil {
			o.URLs = s.urls(proxy)
		}
		d.want(t, o, s.script, s.prints)
		if s.check != nil {
			s.check(t, posts())
		}
	})
}

// A post is a request of a client, as a proxy has seen it.
type post struct {
	at      time.Time
	from    string
	records int
}

func (s scenario) startProxy(t *testing.T, pass http.HandlerFunc) (url string, posts func() []post) {
	proxy := s.proxy
	if proxy == nil {
		proxy = handlers{pass}
	}
	var mu sync.Mutex
	var seen []post
	released, release := context.WithCancel(t.Context())
	t.Cleanup(release)
	url = serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		isWrite := r.URL.Path == "/users" || r.Method == http.MethodDelete
		if s.path == "" && !isWrite || !strings.HasPrefix(r.URL.Path, s.path) {
			if strings.Contains(r.URL.Path+string(body), releaser) {
				release()
			}
			pass(w, r)
			return
		}
		mu.Lock()
		handle := proxy[min(len(seen), len(proxy)-1)]
		seen = append(seen, post{time.Now(), r.RemoteAddr, bytes.Count(body, []byte(`"ID"`))})
		if len(seen) == s.heldReply {
			handle = holdReply(handle, released.Done())
		}
		mu.Unlock()
		handle(w, r)
	})
	return url, func() []post {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}
}

// sizes wants a post with each of these numbers of records.
func sizes(want ...int) func(*testing.T, []post) {
	return func(t *testing.T, posts []post) {
		if !slices.EqualFunc(posts, want, func(p post, records int) bool { return p.records == records }) {
			t.Errorf("the posts are %v, want %v records", posts, want)
		}
	}
}

// attempts wants so many posts, each at least a pause after the one before.
func attempts(want int, pause time.Duration) func(*testing.T, []post) {
	return func(t *testing.T, posts []post) {
		if len(posts) != want {
			t.Errorf("%d attempts, want %d", len(posts), want)
		}
		for i := 1; i < len(posts); i++ {
			if waited := posts[i].at.Sub(posts[i-1].at); waited < pause {
				t.Errorf("attempt %d came after %v, want at least %v", i+1, waited, pause)
			}
		}
	}
}

// connections wants the posts to have come over so many connections.
func connections(want int) func(*testing.T, []post) {
	return func(t *testing.T, posts []post) {
		seen := map[string]bool{}
		for _, p := range posts {
			seen[p.from] = true
		}
		if len(seen) != want {
			t.Errorf("%d connections for %d posts, want %d", len(seen), len(posts), want)
		}
	}
}
