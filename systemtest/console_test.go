package systemtest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// The console is opened behind a proxy's path prefix, on an empty cluster that fills and then falls apart.
func TestConsole(t *testing.T) {
	parallelHeavy(t)
	c := startCluster(t, settings{postgresURL: newDatabase(t), tickSchedule: "@every 5s"})
	proxy := httptest.NewServer(http.StripPrefix("/tools", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.nodes[0].http})))
	t.Cleanup(proxy.Close)
	b := openBrowser(t, proxy.URL+"/tools/console")
	b.sees("No segments yet")

	const markup = `<img src=x onerror="alert(1)"> a/b, 100% & #1+`
	var body strings.Builder
	put := func(user int, segment string) {
		fmt.Fprintf(&body, `{"ID":"u%d","segment":%q,"expiresIn":%d}`+"\n", user, segment, 3600+user*user/3)
	}
	for i := range 9998 {
		put(i%2000, markup)
		put(1500+i%1000, "sports")
		put(0, fmt.Sprint("list ", i))
	}
	if err := wantReply("POST", c.nodes[1].base+"/users", body.String(), 200, `"rejected":0`, "Content-Type: application/x-ndjson"); err != nil {
		t.Fatal(err)
	}
	b.sees("10,000 segments")
	b.sees(markup + "\t2,000\nsports\t1,000")
	b.look("segments")
	b.press("#more", "\r")
	b.until(`document.querySelectorAll("tbody tr").length === 200`)
	b.press("th button", "\r\r")
	b.sees("sports\t1,000\nlist 9997\t1")
	b.press("#search", "IMG")
	b.sees("1 of 10,000")

	b.press("tbody a", "\r")
	b.sees("2,000 users")
	b.press("#other", "sports\r")
	b.sees("500 users in both, 2,500 in either")
	b.press("#user-id", "u1600\r")
	b.sees("u1600 is in 2 segments, this one included")
	b.until(`document.querySelector("canvas") && !document.querySelector("img")`)
	b.look("segment")
	b.press("summary", "\r")
	b.sees("tick\t2,000")

	b.press(`[href="#user"]`, "\r")
	b.until(`document.title.startsWith("Look up")`)
	b.press("#user-id", "u2400\r")
	b.sees("u2400 is in 1 segment.")
	b.look("user")

	b.press(`[href="#cluster"]`, "\r")
	b.sees("Nothing needs attention")
	c.kill(c.nodes[2])
	b.sees("n3 does not answer")
	b.look("cluster")
	c.kill(c.nodes[0])
	b.sees("What you see is from")
	c.start(c.nodes[0])
	c.start(c.nodes[2])
	b.sees("Nothing needs attention")
	b.until(`!document.getElementById("trouble").innerText`)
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
	b.sees("ads-1\t1")
	b.until(`!/news|Cluster/.test(document.body.innerText)`)
	b.press("#sign-out", "\r")
	b.sees("needs a token")
}
