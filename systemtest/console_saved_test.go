package systemtest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"headcount/systemtest/internal/browser"
	"headcount/systemtest/internal/harness"
)

// askSaved sends a request about a saved audience, as another editor would.
func askSaved(t *testing.T, n *harness.Node, method, name, body string, status int, words string) {
	t.Helper()
	if err := harness.WantReply(method, n.Base+"/audiences/"+url.PathEscape(name), body, status, words); err != nil {
		t.Fatal(err)
	}
}

func TestConsoleSavesAndReopens(t *testing.T) {
	harness.ParallelHeavy(t)
	const quotes = `TV 55" \ (O'Neil's) AND`
	n := harness.StartOneNode(t, harness.Settings{TickSchedule: "@every 2s"})
	lifetimes{markup: {"u1": 30, "u2": 30, "u3": 30}, quotes: {"u1": 30}, "OR": {"u2": 30}}.post(t, n)
	b := openConsole(t, underPrefix(n))
	audience := url.Values{"all": {markup}, "any": {quotes, "OR"}, "none": {"optuot"}}
	for _, name := range []string{"count", " é %2F\\ ", markup} {
		b.Follow("#audience?" + audience.Encode() + "&name=" + url.QueryEscape(name)) // only the suggested name keeps its spaces
		b.TabTo("[name=audience]", "..\r")
		b.Sees("Not saved. A name has")
		b.Press("[name=audience]", name+"\t<b>Spring</b>\r")
		b.Shows("h1", name)
		b.Shows(".figure strong", "2")
		askSaved(t, n, "GET", name, "", 200, "Spring")
	}

	b.TabTo(`nav [href="#audiences"]`, "\r")
	b.Shows("tbody a", " é %2F\\ ", markup, "count")
	b.Shows("tbody td:nth-child(3)", "2", "2", "2")
	b.Sees("No members in optuot")
	b.SeesTexts("tbody td:last-child", `^\d+ seconds? ago`)
	b.TabTo("tbody tr:nth-child(2) a", "\r")
	b.Shows("#without-members code", "optuot")
	awaitHistory := func(words string) {
		harness.Eventually(t, 90*time.Second, "the history", func() error {
			return harness.WantReply("GET", n.Base+"/audiences/"+url.PathEscape(markup)+"/history", "", 200, words)
		})
	}
	awaitHistory(`"usersCount":2`)

	b.TabTo("#in-builder", "\r")
	b.Shows(`[aria-label="In any of"] a`, quotes, "OR")
	b.Shows(".chips a", markup, quotes, "OR", "optuot")
	b.TabTo(`[aria-label="Remove OR"]`, "\r")
	b.TabTo("[name=write]", "\r")
	b.Sees("already exists")
	askSaved(t, n, "GET", markup, "", 200, " OR ")
	b.Look("name-taken")
	b.TabTo("[name=insist]", "\r")
	b.Shows(".figure strong", "1")
	b.Shows("#definition .faint", "<b>Spring</b>")
	awaitHistory(`"changed":true`)
	b.TabTo("#history-1d", "\r")
	b.TabTo("#history summary", "\r")
	b.Sees("definition changed, no members in optuot\t1")
	b.Until(`!document.querySelector("img, b")`)

	// The builder is offered only if it would count the same users.
	for q, groups := range map[string]string{
		"a or b OR é": "any=a&any=b&any=%C3%A9", `not a and("NOT" or c)AND d`: "all=d&any=NOT&any=c&none=a", "(a)": "all=a",
		"a AND b OR c": "", "a OR b AND NOT c": "", "(a OR b) AND (c OR d)": "", "a AND NOT (b OR c)": "", "NOT NOT a": "",
	} {
		askSaved(t, n, "PUT", q, fmt.Sprintf(`{"q":%q}`, q), 201, "")
		b.Follow("#audiences/" + url.PathEscape(q))
		b.Shows("#definition code", q)
		b.Until(fmt.Sprintf(`(a => a.hidden ? "" : a.hash.match(/\?(.*)&name=/)[1])(document.querySelector("#in-builder")) === %q`, groups))
	}
}

func TestConsoleOverwritesNothingUnseen(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	var loseReply atomic.Bool
	b := openConsole(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "PUT" && loseReply.Swap(false) {
			w.WriteHeader(http.StatusBadGateway)
			w = httptest.NewRecorder()
		}
		underPrefix(n).ServeHTTP(w, r)
	}))
	change := func(from, to string) {
		b.Shows("#definition code", from)
		b.TabTo("[name=change]", "\r")
		b.Press("[name=q]", to)
	}
	// Somebody else saves just before the button is pressed.
	overtaken := func(button, q string) {
		askSaved(t, n, "PUT", "shared", fmt.Sprintf(`{"q":%q}`, q), 200, "")
		b.TabTo(button, "\r")
		b.Shows("form .definition", q)
		askSaved(t, n, "GET", "shared", "", 200, q)
	}
	askSaved(t, n, "PUT", "shared", `{"q":"first"}`, 201, "")
	b.Follow("#audiences/shared")
	change("first", "a NOT b")
	b.TabTo("[name=write]", "\r")
	b.SeesTexts("form .bad", "^Not saved.*write AND NOT")
	b.Press("[name=q]", "mine")

	// A refresh behind the open form does not count as having seen the other version.
	askSaved(t, n, "PUT", "shared", `{"q":"second"}`, 200, "")
	b.TabTo("#history-1d", "\r")
	b.Shows("#definition code", "second")
	b.TabTo("[name=write]", "\r")
	b.Shows("form .definition", "second")
	b.Look("changed-by-another")
	overtaken("[name=insist]", "third")
	b.TabTo("[name=insist]", "\r")

	change("mine", "revived")
	askSaved(t, n, "DELETE", "shared", "", 204, "")
	b.TabTo("[name=write]", "\r")
	b.Sees("Somebody has deleted this audience")
	b.TabTo("[name=insist]", "\r")

	change("revived", "repeated")
	loseReply.Store(true)
	b.TabTo("[name=write]", "\r")
	b.Sees("It may or may not have been saved")
	b.TabTo("[name=write]", "\r")
	b.Shows("#definition code", "repeated")

	b.TabTo("[name=delete]", "\r\r") // the second Enter cancels
	b.TabTo("[name=delete]", "\r")
	overtaken("[name=write]", "fourth")
	b.TabTo("[name=insist]", "\r")
	b.Sees("0 saved audiences")
	b.Follow("#audiences/shared")
	b.Sees("No saved audience is named shared")
}

func TestConsoleTrendsOfSavedAudiences(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	lifetimes{"sports": {"u1": 30}}.post(t, n)
	for i := range 45 {
		askSaved(t, n, "PUT", fmt.Sprintf("fans-%02d", i), `{"q":"sports AND NOT optout"}`, 201, "")
	}
	// A cluster cannot be made to miss chosen ticks.
	const history = `{"gaps":[1700200000,1700400000],"points":[{"at":1700000000,"usersCount":50},{"at":1700100000,"usersCount":60},
		{"at":1700300000,"usersCount":65},{"at":1700500000,"usersCount":62},{"at":1700600000,"usersCount":30,"changed":true},{"at":1700700000,"usersCount":35}]}`
	var histories atomic.Int64
	b := openConsole(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Base(r.URL.Path) != "history" {
			underPrefix(n).ServeHTTP(w, r)
			return
		}
		histories.Add(1)
		fmt.Fprint(w, history)
	}))
	// Each trend is in three pieces, and has one mark.
	trends := func(rows int) {
		b.Until(fmt.Sprintf(`document.querySelectorAll(".trend polyline").length === %d && document.querySelectorAll(".trend line").length === %d`, 3*rows, rows))
	}
	b.Follow("#audiences?page=3")
	trends(5)
	b.TabTo("#previous", "\r")
	trends(20)
	b.Look("saved-list")
	b.TabTo("#next", "\r")
	trends(5)
	if got := histories.Load(); got != 25 {
		t.Errorf("%d histories were read for 25 rows", got)
	}
	b.Follow("#audiences")
	b.Sees("Page 1 of 3")
	b.TabTo("#search", "S-44")
	b.Sees("1 of 45 saved audiences")
	b.TabTo("tbody a", "\r")
	b.TabTo("#history summary", "\r")
	b.Shows("#history td:last-child", "50", "60", "", "65", "", "62", "30", "35")
	b.Sees("not counted\t")
	b.Look("saved-audience")
}

// The node has no tokens, so nothing but the origin tells these requests from the console's.
func TestOtherSitesCannotSave(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	askSaved(t, n, "PUT", "kept", `{"q":"original"}`, 201, "")
	var started atomic.Bool
	node := serveSite(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Base(r.URL.Path) == "main.js" {
			started.Store(true)
		}
		// The node itself refuses a request for a frame, but browsers mark none on plain HTTP beyond loopback.
		if r.Header.Get("Sec-Fetch-Dest") == "iframe" {
			r.Header.Del("Sec-Fetch-Site")
		}
		underPrefix(n).ServeHTTP(w, r)
	})) + "/tools"
	other := serveSite(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!doctype html>
			<iframe src="%[1]s/console#audience?all=planted&name=new" onload="window.framed = true"></iframe>
			<a href="%[1]s/console#audience?all=planted&name=new">link</a>
			<form method=post enctype=text/plain action="%[1]s/audiences/new"><button name='{"q":"planted","description":"' value='"}'>form</button></form>
			<script>
			const send = (method, name) => fetch("%[1]s/audiences/" + name, {method, body: '{"q":"planted"}'});
			Promise.allSettled([send("PUT", "new"), send("PUT", "kept"), send("DELETE", "kept")]).then(all => document.body.append(all.map(r => r.status)));
			</script>`, node)
	}))
	b := browser.Open(t, "about:blank")
	for _, origin := range []string{other, strings.Replace(other, "127.0.0.1", "other.example", 1)} {
		started.Store(false)
		b.Do(chromedp.Navigate(origin))
		b.Sees("rejected,rejected,rejected")
		if b.Until("window.framed"); started.Load() {
			t.Errorf("the console runs in a frame of %s", origin)
		}
		b.Press("button", "\r")
		b.Sees("another site")
		b.Do(chromedp.Navigate(origin))
		b.Press("a", "\r")
		b.Sees("The audience has no users")
		b.Until(`document.activeElement.tagName === "H1" && !document.querySelector(".editor [id]")`)
		askSaved(t, n, "GET", "new", "", 404, "")
		askSaved(t, n, "GET", "kept", "", 200, "original")
	}
	b.TabTo("[name=write]", "\r")
	b.Shows("#definition code", "planted")
}
