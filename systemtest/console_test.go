package systemtest

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// markup is a title that breaks a page, a URL or a shell's line that does not quote it.
const markup = `<img src=x onerror="alert(1)"> a/b, 100% & #1+?`

// underPrefix serves a node under the path /tools, as a proxy would.
func underPrefix(n *node) http.Handler {
	return http.StripPrefix("/tools", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.http}))
}

// openConsole opens the console through a handler of [underPrefix].
func openConsole(t *testing.T, handler http.Handler) browser {
	proxy := httptest.NewServer(handler)
	t.Cleanup(proxy.Close)
	return openBrowser(t, proxy.URL+"/tools/console")
}

// lifetimes has the days that each membership lasts, by title and user.
type lifetimes map[string]map[string]int

func (l lifetimes) add(title, user string, days int) {
	if l[title] == nil {
		l[title] = map[string]int{}
	}
	l[title][user] = days
}

func (l lifetimes) post(t *testing.T, n *node, headers ...string) {
	t.Helper()
	var body strings.Builder
	for title, users := range l {
		for user, days := range users {
			fmt.Fprintf(&body, `{"ID":%q,"segment":%q,"expiresIn":"%dd"}`+"\n", user, title, days)
		}
	}
	headers = append(headers, "Content-Type: application/x-ndjson")
	eventually(t, 30*time.Second, "posting memberships", func() error {
		return wantReply("POST", n.base+"/users", body.String(), 200, `"rejected":0`, headers...)
	})
}

// paste runs a line of the console in a shell, in a directory, and returns what it prints.
func paste(t *testing.T, dir, line string, environment ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), scaled(2*time.Minute))
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-c", line)
	path := strings.Join([]string{filepath.Dir(headcountPath), filepath.Dir(installed(t, "curl")), os.Getenv("PATH")}, ":")
	shell.Dir, shell.Env = dir, append(append(environWithoutSettings(), "PATH="+path, "no_proxy=*"), environment...)
	output, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, output)
	}
	return string(output)
}

func (b browser) text(selector string) string {
	b.t.Helper()
	return b.value(fmt.Sprintf("document.querySelector(%q).textContent", selector))
}

func TestConsoleWarnsAnalystsOfADeadNode(t *testing.T) {
	parallelHeavy(t)
	c := startCluster(t, settings{tickSchedule: "@every 2s"})
	lifetimes{"sports": {"u1": 3, "u2": 30}, "news": {"u1": 30}}.post(t, c.nodes[0])
	b := openConsole(t, underPrefix(c.nodes[0]))
	b.sees("2 segments")
	b.follow("#audience?all=sports")
	b.shows("#ranking a", "news")
	b.shows("#health")
	const scans = `performance.getEntriesByType("resource").filter(e => e.name.includes("/tools/audience/")).length`
	before := b.value(scans)

	c.kill(c.nodes[2])
	b.sees("The cluster has 1 critical finding")
	if after := b.value(scans); after != before {
		t.Errorf("the audience was scanned %s times, and then %s times without being asked to", before, after)
	}
	b.look("audience-dead-node")
	b.follow("#segments/sports")
	b.sees("If nobody renews")
	b.look("segment-dead-node")
	b.follow("#segments")
	b.sees("2 segments")
	b.look("segments-dead-node")

	c.kill(c.nodes[0])
	b.sees("What you see is from")
	c.start(c.nodes[0])
	c.start(c.nodes[2])
	b.shows("#trouble:not(:empty), #health:not(:empty)")
}

func TestBrowsersAndTokens(t *testing.T) {
	parallelHeavy(t)
	c := newCluster(t, 1, settings{})
	n := c.nodes[0]
	c.start(n)
	c.waitReady(n)
	for _, segment := range []string{"ads-1", "news"} {
		runTool(t, "put", "u1", segment, "--url", n.base).want(t, 0, "created")
	}
	b := openBrowser(t, strings.Replace(n.base, "127.0.0.1", "rebound.example", 1)+"/segments/count")
	b.sees("under another name")
	waitLogged(t, c.nodes, `route="POST /users" status=403`, func() {
		b.until(fmt.Sprintf(`fetch("%s/users", {method: "POST", mode: "no-cors", body: '{"ID":"u2","segment":"ads-1"}'})`, n.base))
	})

	b.do(chromedp.Navigate(n.base + "/console"))
	b.sees("2 segments")
	file := filepath.Join(t.TempDir(), "tokens.yml")
	token := strings.TrimSpace(runTool(t, "token", "new", "--role", "read", "--prefix", "ads-", "--add-to", file).stdout)
	c.settings.more = fmt.Sprintf("security: {tokens_file: %q}\n", file)
	c.writeFile(c.nodes)
	b.sees("needs a token")
	b.press("#token", "wrong\r")
	b.sees("does not know that token")
	b.look("token")
	b.press("#token", token+"\r")
	b.shows("tbody a", "ads-1")
	b.until(`!/news|Cluster/.test(document.body.innerText)`)
	b.press("#sign-out", "\r")
	b.sees("needs a token")
}
