package systemtest

import (
	"fmt"
	"net/http"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestConsoleWatches(t *testing.T) {
	harness.ParallelHeavy(t)
	file := filepath.Join(t.TempDir(), "tokens.yml")
	tokens := map[string]string{}
	for name, roles := range map[string]string{"reader": "read", "writer": "read,write", "curator": "read,curate", "analyst": "read,members"} {
		tokens[name] = strings.TrimSpace(harness.Command(t, "token", "new", "--add-to", file, "--name", name, "--role", roles).Stdout)
	}
	asWriter := "Authorization: Bearer " + tokens["writer"]
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: postgres.NewDatabase(t), BucketWidth: "1s", More: fmt.Sprintf("security: {tokens_file: %q}\n", file)})
	send := func(method, path string, status int) {
		t.Helper()
		if err := harness.WantReply(method, n.Base+path, "", status, "", asWriter); err != nil {
			t.Fatal(err)
		}
	}
	lifetimes{markup: {"early": 30}}.post(t, n, asWriter)
	segment := "segments/" + strings.ReplaceAll(url.QueryEscape(markup), "+", "%20")

	// Pages are short, as they are in a long feed.
	b := openConsole(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Base(r.URL.Path) == "changes" {
			r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "limit=100", "limit=30", 1)
		}
		underPrefix(n).ServeHTTP(w, r)
	}))
	signIn := func(name string) {
		t.Helper()
		if b.Value(`document.querySelector("#token")`) == "null" {
			b.TabTo("#sign-out", "\r")
		}
		b.TabTo("#token", tokens[name]+"\r")
		b.Until(`!document.querySelector("#token")`)
	}

	signIn("reader")
	b.TabTo("tbody a", "\r")
	b.Sees("This segment is not watched")
	b.Shows("#changes button:not([hidden])")
	b.Look("watch-not-offered")

	signIn("curator")
	b.TabTo("[name=watch]", "\r")
	b.Sees("No entries or exits")
	b.Sees("Ask your administrator for the role members")
	b.Shows("#events button")

	many := lifetimes{}
	for i := range 120 {
		many.add(markup, fmt.Sprint("u", i), 30)
	}
	many.post(t, n, asWriter)
	send("DELETE", "/users/u0", 200) // who is then in no list
	send("DELETE", "/users/early/"+segment, 200)
	harness.Eventually(t, 30*time.Second, "a post that arrives before its expiry", func() error {
		return harness.WantReply("POST", n.Base+"/users", fmt.Sprintf(`{"ID":"=1+1","segment":%q,"expiresIn":"2s"}`, markup), 201, "", asWriter)
	})
	b.Until(`[1, 2].map(column => [...document.querySelectorAll("#changes tbody tr")].reduce((sum, row) => sum + Number(row.cells[column].textContent), 0)).join() === "121,3"`)

	signIn("analyst")
	b.TabTo("#events [name=examples]", "\r")
	b.Sees("These are the latest 100.")
	b.Shows("#events tr:first-child td:not(:last-child)", "=1+1", "left", "expired")
	b.Until(`new Set([...document.querySelectorAll("#events tbody tr")].map(row => row.textContent)).size === 100`)
	b.Look("events")
	download := func(button string) [][]string {
		t.Helper()
		return readCSV(t, b.Download("img-src-x-onerror-alert-1-a-b-100-1-events.csv", func() { b.TabTo("#events [name="+button+"]", "\r") }))
	}
	if rows := download("csv"); len(rows) != 122 || slices.Contains(slices.Concat(rows...), "u0") {
		t.Errorf("the file has %d events, want 122 and none of u0: %q", len(rows), rows)
	}
	b.TabTo("[name=kind]", "L")
	b.TabTo("[name=period]", "L")
	b.TabTo("#events [name=examples]", "\r")
	b.Shows("#events td:not(:last-child)", "=1+1", "left", "expired", "early", "left", "removed")
	b.Sees("There are no other events.")
	if rows := download("spreadsheet"); len(rows) != 2 || !slices.Contains(rows[0], "early") || !slices.Contains(rows[1], "'=1+1") || !slices.Contains(rows[1], "expired") {
		t.Errorf("the exits are %q", rows)
	}
	b.Value(`(now => Date.now = () => now() + 2 * 3600e3)(Date.now)`)
	b.TabTo("#events [name=examples]", "\r")
	b.Sees("There are no such events.")

	b.Shows("#changes button:not([hidden])")
	signIn("writer")
	b.TabTo("[name=unwatch]", "\r")
	b.Look("unwatch")
	b.TabTo("#changes [name=cancel]", "\r")
	send("GET", "/"+segment+"/watch", 200)
	b.TabTo("[name=unwatch]", "\r")
	b.TabTo("#changes [name=write]", "\r")
	b.Sees("This segment is not watched")
	send("GET", "/"+segment+"/watch", 404)
}

// A saved audience's name is taken for a title wherever one can be typed.
func TestConsoleShowsWarnings(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: postgres.NewDatabase(t), More: "http: {member_lists: true}\n"})
	lifetimes{"sports": {"u1": 30, "u2": 30}, "optout": {"u1": 30}}.post(t, n)
	const name, warning = "gesperrt-ü🚫", `"gesperrt-ü🚫" is a saved audience`
	harness.Command(t, "saved", "put", name, "optout", "--url", n.Base).Want(t, 0, "saved")
	b := openConsole(t, underPrefix(n))

	b.Follow("#segments/" + url.PathEscape(name))
	b.SeesTexts("h1 + div .warn", warning)
	b.TabTo("[name=watch]", "\r")
	b.SeesTexts("#changes .warn", warning)

	b.Follow("#segments/sports")
	b.TabTo("#other", name+"\r")
	b.Sees(warning)

	b.Follow("#audience?all=sports&none=" + url.QueryEscape(name))
	b.SeesTexts("#without-members .warn", warning)
	b.TabTo("[name=examples]", "\r")
	b.TabTo("#members [name=confirm]", "\r")
	b.SeesTexts("#members .warn", warning)
	b.TabTo("[name=csv]", "\r")
	b.Download("audience.csv", func() { b.TabTo("#members [name=confirm]", "\r") })
	b.SeesTexts("#members p", `audience.csv\.\|`+warning)
	b.Look("warnings")

	b.TabTo("[name=audience]", "mine\r")
	b.Shows("h1", "mine")
	b.SeesTexts("#without-members .warn", warning)
}

func TestConsoleShowsTheDemonstration(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: postgres.NewDatabase(t), More: "http: {member_lists: true}\n"})
	harness.Command(t, "seed", "--demo", "--users", "500", "--url", n.Base).Want(t, 0, "watching the segment visit:on-site")
	b := openConsole(t, underPrefix(n))
	b.Follow("#segments/visit:on-site")
	b.SeesTexts("#changes td:nth-child(2)", `[1-9]`)
	b.TabTo("#events [name=examples]", "\r")
	b.SeesTexts("#events tbody tr", `user-\d+entered`)
}
