package systemtest

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"headcount/systemtest/internal/browser"
	"headcount/systemtest/internal/harness"
)

func TestConsoleList(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{TickSchedule: "@every 2s"})
	b := openConsole(t, underPrefix(n))
	b.Sees("No segments yet")
	b.Look("empty")
	dir := t.TempDir()
	harness.WriteText(t, "ID\nu2\nu3\n", dir, "users.csv")
	paste(t, dir, b.Text("#put"))
	paste(t, dir, b.Text("#import"))
	b.Shows("tbody td:is(:nth-child(1), :nth-child(3))", "sports", "3")

	l := lifetimes{"=1+1": {"u1": 3, "u2": 3}}
	for i := range 1200 {
		l.add(markup, fmt.Sprint("u", i), 3+27*min(i%4, 1))
	}
	for i := range 117 {
		l.add(fmt.Sprintf("list %03d", i), "u1", 30)
	}
	l.post(t, n)
	b.Sees("120 segments")
	b.Shows("tbody tr:first-child td:not(:nth-child(2))", markup, "1,200", "0", "300")
	b.SeesTexts("tbody tr:first-child svg", `^From [1-9][\d,]* to 1,200$`)
	b.Until(`!document.querySelector("img")`)
	b.Look("segments")

	b.TabTo("#by-expiring", "\r")
	b.Shows("tbody tr:nth-child(-n+2) a", markup, "=1+1")
	b.TabTo("#by-title", "\r\r")
	b.Shows("tbody tr:nth-child(-n+2) a", "sports", "list 116")
	b.TabTo("#next", "\r\r\r")
	b.Sees("Page 3 of 3")
	b.Shows("tbody tr:nth-child(n+18) a", "list 000", "=1+1", markup)
	b.Do(chromedp.Reload())
	b.Shows("tbody tr:nth-child(n+18) a", "list 000", "=1+1", markup)

	b.TabTo("#search", "1+")
	b.Sees("2 of 120 segments")
	rows := readCSV(t, b.Download("segments.csv", func() { b.TabTo("#download", "\r") }))
	if want := [][]string{{"'=1+1", "2", "0", "2", ""}, {"'" + markup, "1200", "0", "300", ""}}; !reflect.DeepEqual(rows, want) {
		t.Errorf("the CSV has %q, want %q", rows, want)
	}
	b.TabTo("#search", "nothing")
	b.Sees("0 of 120 segments")
}

// readCSV returns the rows below the header.
func readCSV(t *testing.T, content []byte) [][]string {
	t.Helper()
	rows, err := csv.NewReader(bytes.NewReader(bytes.TrimPrefix(content, []byte("\ufeff")))).ReadAll()
	if err != nil || len(rows) == 0 {
		t.Fatalf("%q: %v", content, err)
	}
	return rows[1:]
}

func TestConsoleSegment(t *testing.T) {
	harness.ParallelHeavy(t)
	c := harness.NewCluster(t, 1, harness.Settings{TickSchedule: "@every 8760h"})
	n := c.Nodes[0]
	c.Start(n)
	c.WaitReady(n)
	l := lifetimes{"news": {" padded": 3}}
	for i := range 2000 {
		l.add(markup, fmt.Sprint("u", i), 2+i%4*8)
		l.add("sports", fmt.Sprint("u", 1500+i/2), 30)
	}
	l.post(t, n)
	b := openConsole(t, underPrefix(n))
	b.TabTo("tbody a", "\r")
	b.Shows("h1", markup)
	b.Shows(".figure strong", "2,000", "–", "500", "1,500")
	b.Sees("No history yet")
	b.Look("segment-without-history")

	b.TabTo("#forecast-90d", "\r")
	b.Shows("#forecast tbody tr:last-child .number", "0")
	b.TabTo("#forecast-1d", "\r")
	b.Shows("#forecast tbody tr:last-child .number", "2,000")
	const caption = "#forecast .zoom small"
	hint := b.Text(caption)
	b.TabTo("#forecast .chart", "++")
	b.Sees("Zoomed to")
	zoomed := b.Text(caption)
	if b.Do(chromedp.KeyEvent(kb.ArrowRight)); b.Text(caption) == zoomed {
		t.Errorf("the arrow key leaves the chart %s", zoomed)
	}
	b.Do(chromedp.KeyEvent("0"))
	b.Shows(caption, hint)

	harness.Command(t, "set", "tick.schedule", "@every 2s", "--url", n.Base).Want(t, 0, "")
	b.Shows(".figure strong", "2,000", "0", "500", "1,500")
	b.Until(`document.querySelector("#history canvas").checkVisibility() && !document.querySelector("img")`)
	b.TabTo("#history summary", "\r")
	b.Sees("recorded\t2,000")

	b.TabTo("#other", "sports\r")
	b.Sees("500 users in both, 2,500 in at least one")
	b.TabTo("#user-id", "u1600\r")
	b.Sees("u1600 is in 2 segments, including this one")
	b.Look("segment")

	for _, typed := range []string{"sprots", "Sports", "sports ", "port"} {
		b.Follow("#segments/" + strings.ReplaceAll(url.QueryEscape(typed), "+", "%20"))
		b.Shows(".notice", "No segment with users is titled "+typed+". Did you mean sports?")
	}
	b.Look("unknown-segment")

	b.TabTo(`[href="#user"]`, "\r")
	b.Shows("h1", "Look up a user")
	b.Press("#user-id", "u2400\r")
	b.Shows("main p", "u2400 is in 1 segment.")
	b.Press("#user-id", "u2400 \r")
	b.Shows("main p", "What you typed begins or ends with a space. A space is part of an ID.", "u2400  is in no segment. Memberships that have expired are not counted.", "Without a space, u2400 is in 1 segment.")
	b.Look("user")
	b.Press("#user-id", "padded\r")
	b.Sees("This ID is stored with a space")
	b.Shows("tbody a", "news")

	if err := harness.WantReply("POST", n.Base+"/users", `{"ID":"left","segment":"optout","expiresIn":"never"}`, 201, ""); err != nil {
		t.Fatal(err)
	}
	b.Press("#user-id", "left\r")
	b.Shows("tbody td", "optout", "never")
	b.Sees("This user is in no saved audience.")

	lifetimes{"sports": {markup: 3}}.post(t, n)
	for name, q := range map[string]string{markup: "sports AND NOT optout", "readers": "news"} {
		harness.Command(t, "saved", "put", name, q, "--url", n.Base).Want(t, 0, "saved")
	}
	b.Press("#user-id", markup+"\r")
	b.Shows("tbody a", "sports", markup)
	b.Look("user-audiences")
	b.TabTo(`main [href^="#audiences/"]`, "\r")
	b.Shows("#definition code", "sports AND NOT optout")
}

// The labels are drawn on a canvas, so the test listens to what is drawn.
func TestConsoleChartsLabelTheirTimes(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{})
	b := browser.Open(t, n.Base+"/console#user")
	b.Shows("h1", "Look up a user")
	b.Value(`import("./console/chart.js").then(async ({newChart}) => {
		const faults = [], context = CanvasRenderingContext2D.prototype;
		let labels;
		context.clearRect = () => (labels = []);
		context.fillText = function (text, x, y) {
			const half = this.measureText(text).width / 2;
			if (this.textAlign === "center") labels.push({text, y, from: x - half, to: x + half});
		};
		for (const width of [328, 600]) {
			const chart = newChart("History", false);
			chart.element.style.width = width + "px";
			document.body.append(chart.element);
			while (chart.element.querySelector(".uplot").offsetWidth !== width) await new Promise(requestAnimationFrame);
			for (let span = 1; span < 1e8; span = Math.ceil(span * 1.3)) for (const start of [1767225600, 1767268799, 1767311207]) {
				chart.draw([{at: start, usersCount: 1}, {at: start + span, usersCount: 2}]);
				await null;
				const first = labels.filter(l => l.y === labels[0].y);
				if (new Set(first.map(l => l.text)).size < 2 || labels.some(l => l.from < 0 || l.to > width) || first.some((l, i) => l.from < first[i - 1]?.to)) faults.push({width, span, labels});
			}
		}
		window.faults = faults;
	})`)
	b.Until("window.faults")
	if b.Value("faults.length") != "0" {
		t.Error(b.Value(`faults.length + " charts have fewer than two labels, or clipped or overlapping ones: " + JSON.stringify(faults.slice(0, 3))`))
	}
}
