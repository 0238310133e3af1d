package systemtest

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestConsoleEntriesAndExits(t *testing.T) {
	harness.ParallelHeavy(t)
	dir, port := filepath.Join(postgres.Dir(t), "postgres"), harness.FreePorts(t, 1)
	server := postgres.Start(t, dir, port)
	t.Cleanup(func() { server.Stop() }) // the last one started
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: server.URL()})
	segment := "segments/" + strings.ReplaceAll(url.QueryEscape(markup), "+", "%20")
	send := func(method, path string, status int) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, method+" "+path, func() error { return harness.WantReply(method, n.Base+"/"+segment+path, "", status, "") })
	}
	send("PUT", "/watch", 200) // after a 201
	b := openConsole(t, underPrefix(n))
	b.Follow("#" + segment)
	b.Sees("No segment with users")
	b.Sees("No entries or exits")

	l := lifetimes{"news": {"u1": 3}}
	for i := range 1200 {
		l.add(markup, fmt.Sprint("u", i), 30)
	}
	l.post(t, n)
	for _, user := range []string{"u1", "u2"} {
		harness.Command(t, "rm", user, markup, "--url", n.Base).Want(t, 0, "")
	}
	today := time.Now().UTC().Truncate(24 * time.Hour)
	postgres.Execute(t, server.URL(), fmt.Sprintf(`INSERT INTO headcount_change_days (segment, at, entries, exits)
		SELECT '%s', %d::bigint - ago * 86400, 500, 100 * ago FROM generate_series(2, 11) AS ago`, markup, today.Unix()))
	// The sums of the columns, because midnight may divide the events.
	const counted = `[1, 2, 3].map(column => [...document.querySelectorAll("#changes tbody tr")].reduce(
		(sum, row) => sum + Number(row.cells[column].textContent.replace(",", "").replace("−", "-")), 0)).join() === "6200,6502,-302"`
	b.Until(counted)
	b.Shows("#changes tr:last-child td", today.AddDate(0, 0, -11).Format("Jan 2, 2006"), "500", "1,100", "−600")
	b.Look("changes")

	server.Stop()
	b.Follow("#segments/news")
	b.Shows(".figure:first-child strong", "1")
	b.Sees("This segment is not watched")
	b.Shows("#changes .notice, #trouble:not(:empty)")
	b.TabTo("[name=watch]", "\r")
	b.SeesTexts("#changes .bad", "^Not watched.*PostgreSQL")
	b.Follow("#" + segment)
	b.Sees("The latest numbers are not available")
	b.Shows(".figure:first-child strong", "1,198")
	b.Shows("#trouble:not(:empty)")
	b.Look("changes-without-postgres")

	server = postgres.Start(t, dir, port)
	b.Until(counted)
	b.Shows("#changes .notice")
	send("DELETE", "/watch", 204)
	b.Sees("This segment is not watched")
	b.Shows("#changes table, #events:not([hidden])")
}
