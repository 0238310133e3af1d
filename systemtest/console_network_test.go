package systemtest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/systemtest/internal/browser"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

const networkDelay = 300 * time.Millisecond

// slowNetwork lies between a browser and a node. It delays every request, and can also hold some back or be offline.
type slowNetwork struct {
	node http.Handler

	mu       sync.Mutex
	offline  bool
	holds    func(*http.Request) bool // nil: no request is held
	released chan struct{}
	uses     []string // the body of each request that lists members or saves an audience
}

func (n *slowNetwork) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	n.mu.Lock()
	if path.Base(r.URL.Path) == "users" || r.Method == http.MethodPut {
		n.uses = append(n.uses, string(body))
	}
	offline, held, released := n.offline, n.holds != nil && n.holds(r), n.released
	n.mu.Unlock()

	time.Sleep(networkDelay)
	if offline {
		panic(http.ErrAbortHandler)
	}
	if held {
		select {
		case <-released:
		case <-r.Context().Done():
			return
		}
	}
	n.node.ServeHTTP(w, r)
}

// hold keeps some requests back until release is called, or the test ends.
func (n *slowNetwork) hold(t *testing.T, which func(*http.Request) bool) (release func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	released := make(chan struct{})
	n.holds, n.released = which, released
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	return release
}

// disconnect fails all requests until reconnect is called, or the test ends.
func (n *slowNetwork) disconnect(t *testing.T) (reconnect func()) {
	set := func(offline bool) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.offline = offline
	}
	set(true)
	reconnect = func() { set(false) }
	t.Cleanup(reconnect)
	return reconnect
}

// takeUses returns the uses since its last call.
func (n *slowNetwork) takeUses() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	uses := n.uses
	n.uses = nil
	return uses
}

// slowConsole is a console behind a slow network. Of the buyers ann, bob and cy, bob has opted out.
type slowConsole struct {
	browser.Tab
	network       *slowNetwork
	node          *harness.Node
	url, database string
	whole, reader string // tokens
	tokensFile    string
}

// openSlowConsole leaves the browser at the sign-in page.
func openSlowConsole(t *testing.T) slowConsole {
	file := filepath.Join(t.TempDir(), "tokens.yml")
	newToken := func(name, roles string) string {
		return strings.TrimSpace(harness.Command(t, "token", "new", "--add-to", file, "--name", name, "--role", roles).Stdout)
	}
	c := slowConsole{whole: newToken("whole", "read,write,members"), reader: newToken("reader", "read"), tokensFile: file, database: postgres.NewDatabase(t)}
	c.node = harness.StartOneNode(t, harness.Settings{PostgresURL: c.database, More: fmt.Sprintf("security: {tokens_file: %q}\n", file)})
	lifetimes{
		"buyers": {"ann": 30, "bob": 30, "cy": 30}, "readers": {"di": 30},
		"consent:opted-out": {"bob": 30}, "unsubscribed": {"cy": 30}, "gender:female": {"ann": 30},
	}.post(t, c.node, "Authorization: Bearer "+c.whole)
	c.await(t, http.MethodGet, "/segments/buyers/users?consistency=linearizable", "", http.StatusOK, "cy")
	c.network = &slowNetwork{node: underPrefix(c.node)}
	c.url = serveSite(t, c.network) + "/tools/console"
	c.Tab = browser.Open(t, c.url)
	return c
}

// run runs a subtest in the console's tab.
func (c slowConsole) run(name string, test func(*testing.T, slowConsole)) {
	c.T.Run(name, func(t *testing.T) {
		c.T = t
		c.network.takeUses()
		test(t, c)
	})
}

// await repeats a request that goes straight to the node, until its reply has a status and some words.
func (c slowConsole) await(t *testing.T, method, path, body string, status int, words string) {
	t.Helper()
	harness.Eventually(t, 30*time.Second, method+" "+path, func() error {
		return harness.WantReply(method, c.node.Base+path, body, status, words, "Authorization: Bearer "+c.whole)
	})
}

// wantMembersFile presses a button of a member list, and wants a file with these users.
func wantMembersFile(b browser.Tab, button, file string, want ...string) {
	b.T.Helper()
	got := slices.Concat(readCSV(b.T, b.Download(file, func() { b.TabTo("#members [name="+button+"]", "\r") }))...)
	if slices.Sort(got); !slices.Equal(got, want) {
		b.T.Errorf("%s has %q, want %q", file, got, want)
	}
}
