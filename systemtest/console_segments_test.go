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
)

func startOneNode(t *testing.T, s settings) *node {
	c := newCluster(t, 1, s)
	c.start(c.nodes[0])
	c.waitReady(c.nodes[0])
	return c.nodes[0]
}

func TestConsoleList(t *testing.T) {
	parallelHeavy(t)
	n := startOneNode(t, settings{tickSchedule: "@every 2s"})
	b := openConsole(t, underPrefix(n))
	b.sees("No segments yet")
	b.look("empty")
	dir := t.TempDir()
	writeText(t, "ID\nu2\nu3\n", dir, "users.csv")
	paste(t, dir, b.text("#put"))
	paste(t, dir, b.text("#import"))
	b.shows("tbody td:is(:nth-child(1), :nth-child(3))", "sports", "3")

	l := lifetimes{"=1+1": {"u1": 3, "u2": 3}}
	for i := range 1200 {
		l.add(markup, fmt.Sprint("u", i), 3+27*min(i%4, 1))
	}
	for i := range 117 {
		l.add(fmt.Sprintf("list %03d", i), "u1", 30)
	}
	l.post(t, n)
	b.sees("120 segments")
	b.shows("tbody tr:first-child td:not(:nth-child(2))", markup, "1,200", "0", "300")
	b.until(`document.querySelector("tbody svg").textContent.endsWith(" to 1,200")`)
	b.until(`!document.querySelector("img")`)
	b.look("segments")

	b.tabTo("#by-expiring", "\r")
	b.shows("tbody tr:nth-child(-n+2) a", markup, "=1+1")
	b.tabTo("#by-title", "\r\r")
	b.shows("tbody tr:nth-child(-n+2) a", "sports", "list 116")
	b.tabTo("#next", "\r\r\r")
	b.sees("Page 3 of 3")
	b.shows("tbody tr:nth-child(n+18) a", "list 000", "=1+1", markup)
	b.do(chromedp.Reload())
	b.shows("tbody tr:nth-child(n+18) a", "list 000", "=1+1", markup)

	b.tabTo("#search", "1+")
	b.sees("2 of 120 segments")
	rows := readCSV(t, b.download("segments.csv", func() { b.tabTo("#download", "\r") }))
	if want := [][]string{{"'=1+1", "2", "0", "2"}, {"'" + markup, "1200", "0", "300"}}; !reflect.DeepEqual(rows, want) {
		t.Errorf("the CSV has %q, want %q", rows, want)
	}
	b.tabTo("#search", "nothing")
	b.sees("0 of 120 segments")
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
	parallelHeavy(t)
	c := newCluster(t, 1, settings{tickSchedule: "@every 8760h"})
	n := c.nodes[0]
	c.start(n)
	c.waitReady(n)
	l := lifetimes{"news": {" padded": 3}}
	for i := range 2000 {
		l.add(markup, fmt.Sprint("u", i), 2+i%4*8)
		l.add("sports", fmt.Sprint("u", 1500+i/2), 30)
	}
	l.post(t, n)
	b := openConsole(t, underPrefix(n))
	b.tabTo("tbody a", "\r")
	b.shows("h1", markup)
	b.shows(".figure strong", "2,000", "–", "500")
	b.sees("No history yet")
	b.look("segment-without-history")

	b.tabTo("#forecast-90d", "\r")
	b.shows("#forecast tbody tr:last-child .number", "0")
	b.tabTo("#forecast-1d", "\r")
	b.shows("#forecast tbody tr:last-child .number", "2,000")
	const caption = "#forecast .zoom small"
	hint := b.text(caption)
	b.tabTo("#forecast .chart", "++")
	b.sees("Zoomed to")
	zoomed := b.text(caption)
	if b.do(chromedp.KeyEvent(kb.ArrowRight)); b.text(caption) == zoomed {
		t.Errorf("the arrow key leaves the chart %s", zoomed)
	}
	b.do(chromedp.KeyEvent("0"))
	b.shows(caption, hint)

	runTool(t, "set", "tick.schedule", "@every 2s", "--url", n.base).want(t, 0, "")
	b.shows(".figure strong", "2,000", "0", "500")
	b.until(`document.querySelector("#history canvas").checkVisibility() && !document.querySelector("img")`)
	b.tabTo("#history summary", "\r")
	b.sees("tick\t2,000")

	b.tabTo("#other", "sports\r")
	b.sees("500 users in both, 2,500 in either")
	b.tabTo("#user-id", "u1600\r")
	b.sees("u1600 is in 2 segments, this one included")
	b.look("segment")

	for _, typed := range []string{"sprots", "Sports", "sports ", "port"} {
		b.follow("#segments/" + strings.ReplaceAll(url.QueryEscape(typed), "+", "%20"))
		b.shows(".notice", "No segment with users is titled "+typed+". Did you mean sports?")
	}
	b.look("unknown-segment")

	b.tabTo(`[href="#user"]`, "\r")
	b.shows("h1", "Look up a user")
	b.press("#user-id", "u2400\r")
	b.shows("main p", "u2400 is in 1 segment.")
	b.press("#user-id", "u2400 \r")
	b.shows("main p", "What you typed begins or ends with a space. A space is part of an ID.", "u2400  is in no segment.", "Without a space, u2400 is in 1 segment.")
	b.look("user")
	b.press("#user-id", "padded\r")
	b.sees("This ID is stored with a space")
	b.shows("tbody a", "news")
}
