package systemtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"headcount/systemtest/internal/browser"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// No test can wait for daily ticks, so the times in the node's replies are replaced.
func TestConsoleNamesTheDateOfTheLastCount(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	lifetimes{"sports": {"u1": 30, "u2": 30}}.post(t, n)
	var ticks atomic.Pointer[[]int64]
	ticks.Store(new([]int64))
	b := openConsole(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/tools/segments" && r.URL.Path != "/tools/segments/sports/history" {
			underPrefix(n).ServeHTTP(w, r)
			return
		}
		recorded, reply, points := httptest.NewRecorder(), map[string]any{}, []map[string]int64{}
		underPrefix(n).ServeHTTP(recorded, r)
		json.Unmarshal(recorded.Body.Bytes(), &reply)
		for _, at := range *ticks.Load() {
			points = append(points, map[string]int64{"at": at, "usersCount": 1})
		}
		reply["ticks"], reply["points"] = ticks.Load(), points
		json.NewEncoder(w).Encode(reply)
	}))
	b.Shows("#by-change", "Change")

	last := time.Date(time.Now().Year(), time.January, 1, 0, 0, 0, 0, time.Local)
	lastYear := last.AddDate(0, -1, 3)
	for _, c := range []struct {
		last time.Time
		gap  time.Duration
		want string
	}{
		{last, 24 * time.Hour, `January 1`},
		{last, time.Hour, `January 1, 12:00\sAM`},
		{last, 2 * time.Second, `January 1, 12:00:00\sAM`},
		{lastYear, 23 * time.Hour, fmt.Sprint("December 4, ", lastYear.Year())},
	} {
		ticks.Store(&[]int64{c.last.Add(-c.gap).Unix(), c.last.Unix()})
		b.Follow("#segments")
		b.SeesTexts("#by-change", "^Change since "+c.want+"$")
		b.Follow("#segments/sports")
		b.SeesTexts(".figure:nth-child(2) > *", `^Change since `+c.want+`\|\+1\|1 user at that time$`)
	}
}

func TestConsoleSuitsSomebodyInSales(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: postgres.NewDatabase(t), TickSchedule: "@every 2s", More: "http: {member_lists: true}\n"})
	b := openConsole(t, underPrefix(n))
	b.Do(chromedp.EmulateViewport(390, 844))
	const command = `/\b(curl|headcount|make) /.test(document.body.innerText)`
	check := func(view string, hasCommands bool) {
		t.Helper()
		b.Until(`!/\b(tick|shard|watermark|replica|outbox)/i.test(document.body.textContent)`)
		b.Until("!" + command + " && document.documentElement.scrollWidth <= innerWidth")
		if hasCommands {
			b.TabTo(".commands summary", "\r")
			b.Until(command)
		}
		b.Look(view)
		b.Do(chromedp.EmulateViewport(390, 844))
	}
	b.Sees("No segments yet")
	check("empty", true)

	lifetimes{"sports": {"u1": 3, "u2": 30}, "news": {"u1": 30}}.post(t, n)
	askSaved(t, n, "PUT", "fans", `{"q":"sports"}`, 201, "")
	b.SeesTexts("#by-change", "^Change since ")
	b.Shows("tbody a", "sports", "news")
	const labels = `[...document.querySelectorAll("tbody tr:first-child .number")].map(e => getComputedStyle(e, "::before").content).join()`
	b.Until(`/^"Users","Change since \w+ \d.*","Expire within a week"$/.test(` + labels + `)`)
	b.TabTo("#by-title", "\r")
	b.Shows("tbody a", "news", "sports")
	check("segments", false)

	for _, view := range []struct {
		place, ready string
		hasCommands  bool
	}{
		{"segments/sports", "Expire within a week", true},
		{"audience?all=sports", "Share of the audience", true},
		{"audiences", "ago", false},
		{"audiences/fans", "exact as of", true},
		{"user", "Look up a user", false},
	} {
		b.Follow("#" + view.place)
		b.Sees(view.ready)
		check(strings.NewReplacer("/", "-", "?", "-").Replace(view.place), view.hasCommands)
	}
	b.Follow("#cluster")
	b.Sees("Shards with a leader")
	b.Look("cluster")
}

func TestConsoleSaysPlainlyThatTheClusterIsUnavailable(t *testing.T) {
	harness.ParallelHeavy(t)
	c := harness.NewCluster(t, 3, harness.Settings{})
	c.Start(c.Nodes[0]) // which has no majority
	harness.Eventually(t, 30*time.Second, "the node", func() error { return harness.WantReply("GET", c.Nodes[0].Base+"/healthz", "", 200, "") })
	b := browser.Open(t, c.Nodes[0].Base+"/console#segments")
	b.SeesTexts("#trouble", `^Headcount cannot do this at the moment\. For your administrator: \w`)
}
