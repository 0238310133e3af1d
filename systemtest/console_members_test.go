package systemtest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/internal/csvsafe"
	"headcount/systemtest/internal/browser"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestConsoleMembers(t *testing.T) {
	harness.ParallelHeavy(t)
	model := lifetimes{markup: {markup: 30, "=1+1": 30, " é ": 30}, "optout": {"u001": 30}}
	for i := range 500 {
		model.add(markup, fmt.Sprintf("u%03d", i), 30)
	}
	audience := built{"all": {markup}, "none": {"optout"}}
	file := filepath.Join(t.TempDir(), "tokens.yml")
	newToken := func(name string, args ...string) string {
		return strings.TrimSpace(harness.Command(t, append([]string{"token", "new", "--add-to", file, "--name", name, "--role"}, args...)...).Stdout)
	}
	whole, reader, ads := newToken("whole", "read,write,members"), newToken("reader", "read"), newToken("ads", "read,write,members", "--prefix", "ads-")
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: postgres.NewDatabase(t), More: fmt.Sprintf("security: {tokens_file: %q}\n", file)})
	model.post(t, n, "Authorization: Bearer "+whole)
	harness.Eventually(t, 30*time.Second, "the copy", func() error {
		return harness.WantReply("GET", n.Base+"/segments/optout/users?consistency=linearizable", "", 200, "u001", "Authorization: Bearer "+whole)
	})

	var listings atomic.Int64
	var stall atomic.Bool
	cut := make(chan struct{}, 1)
	b := openConsole(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.RequestURI, whole) {
			t.Errorf("the token is in %s", r.RequestURI)
		}
		if path.Base(r.URL.Path) == "users" {
			listings.Add(1)
		}
		if !r.URL.Query().Has("format") || !stall.Swap(false) {
			underPrefix(n).ServeHTTP(w, r)
			return
		}
		reply := httptest.NewRecorder()
		underPrefix(n).ServeHTTP(reply, r)
		w.Write(reply.Body.Next(reply.Body.Len() / 2))
		w.(http.Flusher).Flush()
		select {
		case <-cut:
		case <-r.Context().Done():
		}
		panic(http.ErrAbortHandler)
	}))
	lists := func(a built, file string, first func()) {
		t.Helper()
		want := model.users(a, 0)
		b.TabTo("#members [name=examples]", "\r")
		b.Shows(".examples li", want[:10]...)
		got := slices.Concat(readCSV(t, b.Download(file, func() { first(); b.TabTo("#members [name=csv]", "\r") }))...)
		for i, cell := range got {
			got[i] = csvsafe.FromPlain(cell)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s has %q, want %q", file, got, want)
		}
	}
	b.TabTo("#token", whole+"\r")
	b.TabTo("tbody a", "\r")
	lists(built{"all": {markup}}, "img-src-x-onerror-alert-1-a-b-100-1.csv", func() { b.Look("members") })
	b.TabTo(`main [href^="#audience?"]`, "\r")
	b.TabTo("#none", "optout\r")
	lists(audience, "audience.csv", func() {})

	const name = `../Frühling "26"?`
	b.TabTo("[name=audience]", name+"\r")
	b.Shows("h1", name)
	b.Value(`(make => URL.createObjectURL = blob => (window.files = (window.files ?? 0) + 1, make(blob)))(URL.createObjectURL)`)
	lists(audience, "Frühling-26.csv", func() {
		half := func() {
			stall.Store(true)
			b.TabTo("#members [name=csv]", "\r")
			b.Sees("MB so far")
		}
		half()
		cut <- struct{}{}
		b.Sees("No file was saved. The connection was lost")
		half()
		b.TabTo("#members [name=stop]", "\r")
		b.Sees("Cancelled. No file was saved.")
	})
	b.Until("window.files === 1")
	if rows := readCSV(t, b.Download("Frühling-26.csv", func() { b.TabTo("#members [name=spreadsheet]", "\r") })); !slices.Contains(slices.Concat(rows...), "'=1+1") {
		t.Errorf("a spreadsheet would calculate an ID of %q", rows)
	}
	if got := listings.Load(); got != 9 {
		t.Errorf("members were listed %d times for 9 presses of a button", got)
	}

	b.TabTo("#sign-out", "\r")
	b.TabTo("#token", reader+"\r")
	b.Shows(".figure strong", "502")
	b.Sees("Ask your administrator for the role members")
	b.Shows("#members button, [name=change], [name=delete]")

	b.TabTo("#sign-out", "\r")
	b.TabTo("#token", ads+"\r")
	b.Shows("h1", "Not allowed")
	b.Follow("#audience?all=ads-1")
	b.TabTo("[name=audience]", "mine\r")
	b.SeesTexts(".editor .bad", `^Not saved.*"ads-"`)
	b.Press("[name=audience]", "ads-mine\r")
	b.Shows("h1", "ads-mine")
	b.TabTo("#members [name=examples]", "\r")
	b.Sees("There are no members.")
	b.Follow("#audiences")
	b.Shows("tbody a", "ads-mine")
}

func TestConsoleSaysWhyThereAreNoLists(t *testing.T) {
	harness.ParallelHeavy(t)
	open := func(t *testing.T, more string) browser.Tab {
		b := openConsole(t, underPrefix(harness.StartOneNode(t, harness.Settings{More: more})))
		b.Follow("#audience?all=sports")
		return b
	}
	t.Run("http.member_lists", func(t *testing.T) { open(t, "").Sees("the setting http.member_lists") })
	t.Run("PostgreSQL", func(t *testing.T) {
		b := open(t, "http: {member_lists: true}\n")
		b.TabTo("#members [name=examples]", "\r")
		b.SeesTexts("#members .bad", "^No members are shown.*PostgreSQL")
	})
}

func TestConsoleHasTheCommandsThatUploadAndFollow(t *testing.T) {
	harness.ParallelHeavy(t)
	s := startOptOutSite(t, 1)
	s.put(markup, "30d", "ann")
	s.run("rm", "cy", "--suppress", "never").Want(t, 0, "erased")
	b, dir := openConsole(t, underPrefix(s.Nodes[0])), t.TempDir()
	command := func(id string) string {
		b.Until(fmt.Sprintf(`document.querySelector(%q)`, id))
		return b.Text(id)
	}
	harness.WriteText(t, "id\ndi\n", dir, "users.csv")
	b.Follow("#segments/" + url.PathEscape(markup))
	paste(t, dir, command("#upload"))
	s.run("count", markup).Want(t, 0, "2")
	b.Look("upload")

	b.Follow("#audiences/reachable")
	paste(t, dir, strings.Replace(command("#follow"), "--every 5m", "", 1))
	s.run("members", "reachable-now").Want(t, 0, "ann\n")
	s.run("watches").Want(t, 0, "reachable-now")
	b.Look("follow")
}
