package systemtest

import (
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"headcount/systemtest/internal/harness"
)

// lastTickWith waits until the last tick has a count of a segment, and returns that tick.
func lastTickWith(t *testing.T, n *harness.Node, title string, count int64) (at int64) {
	harness.Eventually(t, 30*time.Second, "a tick", func() error {
		var history struct {
			Points []struct{ At, UsersCount int64 }
		}
		err := harness.Get(t.Context(), n.Base+"/segments/"+title+"/history", &history)
		if last := len(history.Points) - 1; err == nil && last >= 0 && history.Points[last].UsersCount == count {
			at = history.Points[last].At
			return nil
		}
		return fmt.Errorf("%v, %v", history, err)
	})
	return at
}

func TestConsoleReports(t *testing.T) {
	harness.ParallelHeavy(t)
	n := harness.StartOneNode(t, harness.Settings{TickSchedule: "@every 1s"})
	lifetimes{"sports": {"u1": 3}, "summer sale": {"u1": 30, "u2": 30}, markup: {"u1": 30}}.post(t, n)
	lifetimes{"sports": {"u2": 30}}.post(t, n)
	then := lastTickWith(t, n, "sports", 2)
	tick := time.Unix(then, 0).UTC().Format(time.RFC3339)
	harness.Command(t, "empty", "summer sale", "--url", n.Base).Want(t, 0, "emptied")
	lifetimes{"sports": {"u3": 30, "u4": 30, "u5": 30}, "news": {"u1": 30}}.post(t, n)
	lastTickWith(t, n, "sports", 5)

	var breaksOff atomic.Bool
	b := openConsole(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/tools/history" && breaksOff.Load() {
			_, _ = io.WriteString(w, "at,title,usersCount,countedAt\n"+tick+",sports,2,\n")
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}
		underPrefix(n).ServeHTTP(w, r)
	}))
	const titlesAndChanges = "tbody td:is(:nth-child(1), :nth-child(4))"
	b.Shows(titlesAndChanges, "sports", "0", markup, "0", "news", "0")

	b.TabTo("#since", "A w")
	b.Sees("The history does not reach back to")
	b.Until(`!document.querySelector("table").checkVisibility()`)
	b.Look("segments-history-too-short")

	b.Value(fmt.Sprintf("Date.now = () => %d", time.Unix(then, 0).Add(7*24*time.Hour).UnixMilli()))
	b.Shows(titlesAndChanges, "sports", "+3", markup, "0", "news", "+1", "summer sale", "−2")
	b.Sees("The changes refer to the counts of " + b.Value(fmt.Sprintf(`new Date(%d * 1000).toLocaleString([], {dateStyle: "medium", timeStyle: "long"})`, then)))
	b.Look("segments-since")
	b.TabTo("#search", "sale summer")
	b.Sees("1 of 4 segments")
	rows := readCSV(t, b.Download("segments.csv", func() { b.TabTo("#download", "\r") }))
	if want := [][]string{{"summer sale", "0", "-2", "0", "change since " + tick}}; !reflect.DeepEqual(rows, want) {
		t.Errorf("the CSV has %q, want %q", rows, want)
	}

	// The day of the tick ends after it, but the browser's clock says that only a minute has passed.
	b.Value(fmt.Sprintf("Date.now = () => %d", time.Unix(then, 0).Add(time.Minute).UnixMilli()))
	b.TabTo("#since", "A dat")
	b.TabTo("#since-date", time.Unix(then, 0).Format("01022006"))
	b.Until(fmt.Sprintf("location.hash.includes(%q)", "since="+time.Unix(then, 0).Format(time.DateOnly)))
	b.Shows(titlesAndChanges, "summer sale", "−2")
	b.Look("segments-since-date")

	b.TabTo("#history-prefix", "su")
	rows = readCSV(t, b.Download("history.csv", func() { b.TabTo("#download-history", "\r") }))
	if text := fmt.Sprint(rows); !strings.Contains(text, "["+tick+" summer sale 2 ]") || strings.Contains(text, "sports") {
		t.Errorf("the history has %q", rows)
	}
	b.Press("#history-prefix", "none\r")
	b.Sees("No counts of such segments have been recorded")
	breaksOff.Store(true)
	b.Press("#history-prefix", "s\r")
	b.SeesTexts("#all-history .notice.bad", "^No file was saved")

	b.Follow("#segments?since=2020-01-04")
	b.Do(chromedp.Reload())
	b.Sees("The history does not reach back to 2020-01-0")
	b.Until(`document.querySelector("#since-date").value === "2020-01-04"`)

	b.Follow("#segments/sports")
	b.Shows(".figure:last-child :is(.faint, strong)", "Users in a week", "4")
	b.Look("segment-in-a-week")
}
