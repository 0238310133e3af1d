package api

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"headcount/node"
)

// AllHistory has a part for each tick. A tick without counts is one that cannot be read.
func (t *town) AllHistory(r node.Read, prefix string, from, to int64) (node.HistoryParts, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ticks := slices.DeleteFunc(slices.Clone(t.mu.ticks), func(tick townTick) bool { return tick.at < from || tick.at > to })
	return func() ([]node.TickCounts, bool, error) {
		if len(ticks) == 0 {
			return nil, false, nil
		}
		tick := ticks[0]
		if ticks = ticks[1:]; tick.counts == nil {
			return nil, false, errors.Join(&node.Behind{Reason: "no replica answers"}, io.EOF)
		}
		part := node.TickCounts{At: tick.at, CountedAt: tick.countedAt}
		for _, title := range slices.Sorted(maps.Keys(tick.counts)) {
			if strings.HasPrefix(title, prefix) {
				part.Titles, part.Counts = append(part.Titles, title), append(part.Counts, tick.counts[title])
			}
		}
		return []node.TickCounts{part}, len(ticks) > 0, nil
	}, t.read(r)
}

func TestTheHistoryOfAllSegments(t *testing.T) {
	town := newTown()
	town.mu.ticks = []townTick{
		{at: 60, counts: map[string]int64{"=1+1": 1, "007": 2, `a,"b"`: 3}},
		{at: 120, counts: map[string]int64{}},
		{at: 180, countedAt: 300, counts: map[string]int64{"ads-1": 4, "ads-2": 5, "adsl": 6}},
	}
	s := serve(t, town, Options{})
	tokens := s.withTokens()
	const header, first = "at,title,usersCount,countedAt\n", "1970-01-01T00:01:00Z,"
	late := func(cells string) string { return "1970-01-01T00:03:00Z," + cells + ",1970-01-01T00:05:00Z\n" }
	for _, c := range []struct{ token, query, want string }{
		{"read", "", header + first + "007,2,\n" + first + "'=1+1,1,\n" + first + `"a,""b""",3,` + "\n" + late("ads-1,4") + late("ads-2,5") + late("adsl,6")},
		{"read", "format=spreadsheet&prefix=0", "\uFEFF" + header + first + `"'007",2,` + "\n"},
		{"read", "format=ndjson&to=179&prefix=a", `{"at":60,"title":"a,\"b\"","usersCount":3}`},
		{"read", "format=ndjson&prefix=adsl", `{"at":180,"title":"adsl","usersCount":6,"countedAt":300}`},
		{"read", "from=181", header},
		{"ads", "", header + late("ads-1,4") + late("ads-2,5")},
		{"ads", "prefix=a", header + late("ads-1,4") + late("ads-2,5")},
		{"ads", "prefix=ads-2", header + late("ads-2,5")},
	} {
		if got := s.do(t, "GET", "/history?"+c.query, "", tokens[c.token]); got.status != 200 || got.body != c.want {
			t.Errorf("%s, %s:\n got %d %q\nwant %q", c.token, c.query, got.status, got.body, c.want)
		}
	}
	got := s.do(t, "GET", "/history", "", tokens["read"])
	if got.header.Get("Content-Type") != "text/csv; charset=utf-8" || got.header.Get("Content-Disposition") != `attachment; filename="history.csv"` {
		t.Errorf("%v", got.header)
	}
	s.wants(t, "GET /history?format=json", 400, "format must be csv, spreadsheet or ndjson", tokens["read"])
	s.wants(t, "GET /history?from=2&to=1", 400, "swap them", tokens["read"])
}

func TestAHistoryThatCannotBeFinishedDoesNotLookWhole(t *testing.T) {
	for _, rows := range []int{10, 10_000} { // a large file is sent in larger pieces
		t.Run(fmt.Sprint(rows), func(t *testing.T) { breakOffHistory(t, rows) })
	}
}

func breakOffHistory(t *testing.T, rows int) {
	town, counts := newTown(), map[string]int64{}
	for i := range rows {
		counts[fmt.Sprint("s", i)] = 1
	}
	town.mu.ticks = []townTick{{at: 60, counts: counts}, {at: 120}}
	s := serve(t, town, Options{})
	s.wants(t, "GET /history?from=120", 503, "no replica answers")
	if got := s.raw(t, "GET", "GET /history HTTP/1.0\r\n\r\n"); got.status != 400 || !strings.Contains(got.body, "HTTP/1.1") {
		t.Errorf("without chunks: %v", got)
	}

	conn := s.dial(t)
	if _, err := io.WriteString(conn, requestText("GET", "/history", "")); err != nil {
		t.Fatal(err)
	}
	reply, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if body, err := io.ReadAll(reply.Body); reply.StatusCode != 200 || err == nil {
		t.Errorf("status %d, %d bytes, %v", reply.StatusCode, len(body), err)
	}
}
