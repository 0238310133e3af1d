package systemtest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"headcount/systemtest/internal/browser"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// built is an audience of the builder: the titles of the groups all, any and none.
type built map[string][]string

// users returns the users of an audience after so many days, in order.
func (l lifetimes) users(a built, days int) (users []string) {
	candidates := map[string]int{}
	for _, title := range slices.Concat(a["all"], a["any"]) {
		maps.Copy(candidates, l[title])
	}
	for _, user := range slices.Sorted(maps.Keys(candidates)) {
		in := func(title string) bool { return l[title][user] > days }
		out := func(title string) bool { return !in(title) }
		if !slices.ContainsFunc(a["all"], out) && !slices.ContainsFunc(a["none"], in) && (len(a["any"]) == 0 || slices.ContainsFunc(a["any"], in)) {
			users = append(users, user)
		}
	}
	return users
}

// ranking returns titles and counts in turn, as the builder's table has them.
func (l lifetimes) ranking(a built, prefix string) (cells []string) {
	counts := map[string]int{}
	for _, user := range l.users(a, 0) {
		for title := range l {
			if l[title][user] > 0 && strings.HasPrefix(title, prefix) && !slices.Contains(slices.Concat(a["all"], a["any"], a["none"]), title) {
				counts[title]++
			}
		}
	}
	titles := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(counts[b]-counts[a], strings.Compare(a, b)) })
	for _, title := range titles[:min(10, len(titles))] {
		cells = append(cells, title, fmt.Sprint(counts[title]))
	}
	return cells
}

// builder is the audience builder in a browser, beside a model of it. It uses the keyboard alone.
type builder struct {
	browser.Tab
	model       lifetimes
	audience    built
	days        int    // until the chosen day
	prefix      string // of the token
	environment []string
}

func (b *builder) add(group, title string) {
	b.T.Helper()
	b.TabTo("#"+group, title+"\r")
	b.audience[group] = append(b.audience[group], title)
	b.agrees()
}

func (b *builder) complete(group, typed, title string) {
	b.T.Helper()
	b.TabTo("#"+group, typed)
	b.Shows("#"+group+"-options:not([aria-busy]) .name", title)
	b.Do(chromedp.KeyEvent(kb.ArrowDown))
	b.Shows("#"+b.Value(`document.activeElement.getAttribute("aria-activedescendant")`)+" .name", title)
	b.Do(chromedp.KeyEvent("\r"))
	b.audience[group] = append(b.audience[group], title)
	b.agrees()
}

func (b *builder) agrees() {
	b.T.Helper()
	b.Shows(".chips a", slices.Concat(b.audience["all"], b.audience["any"], b.audience["none"])...)
	b.Shows(".figure strong", fmt.Sprint(len(b.model.users(b.audience, 0))), fmt.Sprint(len(b.model.users(b.audience, b.days))))
	b.Shows("#ranking:not([aria-busy]) td:not(:nth-child(2))", b.model.ranking(b.audience, b.prefix)...)
}

// commandsAgree wants curl to count after so many days, and the export to have the present users.
func (b *builder) commandsAgree(days int) {
	b.T.Helper()
	dir, want := b.T.TempDir(), b.model.users(b.audience, 0)
	if len(want) == 0 {
		b.T.Fatalf("%q has no users, which proves little", b.audience)
	}
	counted := len(b.model.users(b.audience, days))
	if got := paste(b.T, dir, b.Text("#curl"), b.environment...); !strings.Contains(got, fmt.Sprintf(`{"usersCount":%d,`, counted)) {
		b.T.Errorf("%s prints %s, want %d users", b.Text("#curl"), got, counted)
	}
	paste(b.T, dir, b.Text("#export"), b.environment...)
	content, err := os.ReadFile(filepath.Join(dir, "audience.csv"))
	if err != nil {
		b.T.Fatal(err)
	}
	var got []string
	for _, row := range readCSV(b.T, content) {
		got = append(got, row[0])
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		b.T.Errorf("%s writes %q, want %q", b.Text("#export"), got, want)
	}
}

func TestConsoleAudience(t *testing.T) {
	harness.ParallelHeavy(t)
	const quotes, shell, spaces = `ads-TV 55" \ O'Neil's`, "ads-$HOME `id` !x @f;é", "two  spaces"
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random, model := rand.New(rand.NewPCG(seed, 0)), lifetimes{}
	for _, title := range []string{markup, quotes, shell, spaces, "ads-" + markup, "ads-sports", "ads-optout", "OR", "-1", "news"} {
		for user := range 900 {
			if random.IntN(2) == 0 {
				model.add(title, fmt.Sprint("u", user), []int{3, 12, 40, 40}[random.IntN(4)]) // none ends near a chosen day
			}
		}
	}

	file, database := filepath.Join(t.TempDir(), "tokens.yml"), postgres.NewDatabase(t)
	newToken := func(args ...string) string {
		return strings.TrimSpace(harness.Command(t, append([]string{"token", "new", "--add-to", file}, args...)...).Stdout)
	}
	whole := newToken("--name", "whole", "--role", "read,write,monitor")
	ads := newToken("--name", "ads", "--role", "read,monitor", "--prefix", "ads-")
	blind := newToken("--name", "blind", "--role", "read", "--prefix", "shop-")
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: database, More: fmt.Sprintf("security: {tokens_file: %q}\n", file)})
	model.post(t, n, "Authorization: Bearer "+whole)

	b := &builder{Tab: openConsole(t, underPrefix(n)), model: model}
	signIn := func(token, prefix string) {
		b.audience, b.days, b.prefix = built{}, 7, prefix
		b.environment = []string{"HEADCOUNT_TOKEN=" + token, "HEADCOUNT_POSTGRES_URL=" + database}
		b.TabTo("#token", token+"\r")
	}
	signIn(whole, "")
	b.TabTo(`[href="#audience"]`, "\r")
	b.Sees("Add a segment to count")
	b.add("all", markup)
	b.complete("any", "o'neil", quotes)
	b.add("any", shell)
	b.add("any", "OR")
	b.complete("none", "two", spaces)
	b.add("none", "-1")
	b.days = 20
	b.TabTo("#day", time.Now().AddDate(0, 0, b.days).Format("01022006"))
	b.agrees()
	b.commandsAgree(b.days)
	b.Until(fmt.Sprintf(`!document.querySelector("img") && !(location.href + document.body.innerHTML).includes(%q)`, whole))
	b.Look("audience")

	b.TabTo(`[aria-label="Remove -1"]`, "\r")
	b.audience["none"] = b.audience["none"][:1]
	b.agrees()
	b.TabTo("#none", "ads-optuot\r")
	b.Shows(".notice.warn", "No segment with users is titled ads-optuot. Did you mean ads-optout?")
	b.TabTo(".notice button", "\r")
	b.audience["none"] = append(b.audience["none"], "ads-optout")
	b.agrees()

	// Somebody else opens the link, and signs in first.
	b.Tab = browser.Open(t, b.Text("#link"))
	b.TabTo("#token", whole+"\r")
	b.agrees()

	// An expression that does not fit into a URL.
	for i := range 30 {
		b.audience["any"] = append(b.audience["any"], fmt.Sprint(strings.Repeat("é'", 40), i))
	}
	b.Follow("#audience?" + url.Values(b.audience).Encode())
	b.days = 7
	b.agrees()
	b.commandsAgree(0)

	// A terminal would take these for keys.
	b.Follow("#audience?all=%7F%7F%03%C2%9B;id")
	b.TabTo(".commands summary", "\r")
	b.Sees(`--audience '"\u007f\u007f\u0003\u009b;id"'`)

	b.Follow("#segments")
	b.TabTo("#sign-out", "\r")
	signIn(ads, "ads-")
	b.Sees("5 segments")
	if rows := readCSV(t, b.Download("segments.csv", func() { b.TabTo("#download", "\r") })); len(rows) != 5 {
		t.Errorf("the CSV has %q, want the token's 5 segments", rows)
	}
	b.TabTo(`[href="#audience"]`, "\r")
	b.complete("any", "<img", "ads-"+markup)
	b.add("any", quotes)
	b.add("none", shell)
	b.commandsAgree(0)
	b.TabTo("#all", "news\r")
	b.Sees(`is limited to titles that begin with "ads-"`)
	b.Shows(".figure strong", "–", "–")

	b.Follow("#segments")
	b.TabTo("#sign-out", "\r")
	signIn(blind, "shop-")
	b.Sees("is limited to titles that begin with shop-.")
	b.Look("nothing-for-the-token")
}

func TestConsoleDropsAnOutdatedCount(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	lifetimes{"slow": {"u1": 30}, "other": {"u2": 30}}.post(t, n)
	arrived, dropped := make(chan struct{}), make(chan struct{})
	b := openConsole(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if string(body) == `{"q":"slow"}` {
			close(arrived)
			<-r.Context().Done()
			close(dropped)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		underPrefix(n).ServeHTTP(w, r)
	}))
	await := func(event chan struct{}, what string) {
		select {
		case <-event:
		case <-time.After(30 * time.Second): // less than the page would wait for the count
			t.Fatal("the first count has not " + what)
		}
	}
	b.TabTo(`[href="#audience"]`, "\r")
	b.TabTo("#any", "slow\r")
	await(arrived, "arrived")
	b.TabTo("#any", "other\r")
	await(dropped, "been dropped")
	b.Shows(".figure strong", "2", "2")
}
