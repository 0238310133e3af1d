package api

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"headcount/internal/errcode"
	"headcount/internal/listing"
	"headcount/node"
)

// ListSegments has no figures while the town has a nodesErr.
func (t *town) ListSegments(_ context.Context, r node.Read, q listing.Query) (listing.Page, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	page := listing.Page{Order: q.Order, Detail: q.Detail}
	if t.nodesErr != nil {
		page.Detail, page.Missing = listing.Counts, t.nodesErr.Error()
	}
	if page.Detail != listing.Counts {
		page.ExpiringBy = t.now.Unix() + listing.ExpiringWithin
		for _, tick := range t.mu.ticks {
			page.Ticks = append(page.Ticks, tick.at)
			if tick.countedAt != 0 {
				page.LateTicks = append(page.LateTicks, tick.at)
			}
		}
	}
	var earlier map[string]int64
	for _, tick := range t.mu.ticks {
		if tick.at <= q.Since {
			page.Since, page.SinceCountedAt, earlier = tick.at, tick.countedAt, tick.counts
		}
	}
	if q.Since != 0 && page.Since == 0 {
		return page, &node.Refused{Code: errcode.HistoryTooShort, Reason: "the history does not reach back so far"}
	}
	selection, left := listing.NewSelection(q), t.countsAt(page.ExpiringBy)
	for title, users := range t.mu.counts {
		if !strings.HasPrefix(title, q.Prefix) {
			continue
		}
		if page.Total++; listing.NewSearch(q.Search).Match(title) == listing.NoMatch {
			continue
		}
		row := listing.Row{Title: title, UsersCount: users, Expiring: users - left[title]}
		for _, tick := range t.mu.ticks {
			row.Trend, row.Change = append(row.Trend, tick.counts[title]), users-tick.counts[title]
		}
		if q.Since != 0 {
			row.Change = users - earlier[title]
		}
		page.Matches++
		selection.Add(row)
	}
	page.Rows = selection.Rows()
	return page, t.read(r)
}

func TestTheListOfSegments(t *testing.T) {
	const month = 30 * 24 * 3600
	newTown := func() *town {
		return newTown().members(month, map[string]string{"ads-Sports": "u1 u2", `<b>"é"`: "u1"}).
			members(60, map[string]string{"ads-Sports": "u3", "sport": "u1 u2"})
	}
	young, old, torn, late := newTown(), newTown(), newTown(), newTown()
	late.mu.ticks = []townTick{{at: 100}, {at: 200, countedAt: 290}}
	old.mu.ticks = []townTick{{at: 100, counts: map[string]int64{"sport": 1}}, {at: 200, counts: map[string]int64{"sport": 7, "ads-Sports": 1}}}
	torn.nodesErr = &node.Behind{Reason: `node "n2" is down`}
	const header = "\uFEFFtitle,usersCount,change,expiring,note\r\n"
	for _, c := range []struct {
		town               *town
		token, query, want string
	}{
		{old, "read", "search=SPORT", `{"total":3,"matches":2,"sort":"users","order":"desc","ticks":[100,200],"expiringBy":1760604800,"segments":[` +
			`{"title":"ads-Sports","usersCount":3,"trend":[0,1],"change":2,"expiring":1},{"title":"sport","usersCount":2,"trend":[1,7],"change":-5,"expiring":2}]}`},
		{old, "read", "sort=change&order=asc&limit=1", `{"total":3,"matches":3,"sort":"change","order":"asc","ticks":[100,200],"expiringBy":1760604800,"segments":[` +
			`{"title":"sport","usersCount":2,"trend":[1,7],"change":-5,"expiring":2}]}`},
		{old, "read", "search=sport&sort=match&figures=false", `{"total":3,"matches":2,"sort":"match","order":"asc","segments":[` +
			`{"title":"sport","usersCount":2},{"title":"ads-Sports","usersCount":3}]}`},
		{old, "read", "sort=title&offset=2&figures=false&format=json&search=", `{"total":3,"matches":3,"sort":"title","order":"asc","segments":[{"title":"sport","usersCount":2}]}`},
		{old, "ads", "offset=1&figures=false", `{"total":1,"matches":1,"prefix":"ads-","sort":"users","order":"desc","segments":[]}`},
		{young, "read", "search=" + url.QueryEscape(`"É`), `{"total":3,"matches":1,"sort":"users","order":"desc","ticks":[],"expiringBy":1760604800,"segments":[` +
			`{"title":"<b>\"é\"","usersCount":1,"trend":[],"expiring":0}]}`},
		{torn, "read", "limit=1", `{"total":3,"matches":3,"sort":"users","order":"desc","figuresMissing":"node \"n2\" is down","segments":[{"title":"ads-Sports","usersCount":3}]}`},

		{old, "read", "format=csv", header + "\"ads-Sports\",3,2,1,\r\n\"sport\",2,-5,2,\r\n\"'<b>\"\"é\"\"\",1,1,0,\r\n"},
		{old, "read", "format=csv&offset=1&limit=1&figures=false", header + "\"sport\",2,,,\r\n"},
		{young, "ads", "format=csv", header + "\"ads-Sports\",3,,1,\r\n"},
		{torn, "ads", "format=csv", header + "\"ads-Sports\",3,,,\r\n"},
		{old, "read", "format=csv&search=nothing", header},

		{late, "ads", "format=csv", header + "\"ads-Sports\",3,3,1,change since a late tick\r\n"},
		{late, "read", "search=nothing", `{"total":3,"matches":0,"sort":"users","order":"desc","ticks":[100,200],"lateTicks":[200],"expiringBy":1760604800,"segments":[]}`},

		{old, "ads", "since=199", `{"total":1,"matches":1,"prefix":"ads-","sort":"users","order":"desc","ticks":[100,200],"expiringBy":1760604800,"since":100,"segments":[` +
			`{"title":"ads-Sports","usersCount":3,"trend":[0,1],"change":3,"expiring":1}]}`},
		{late, "read", "since=200&search=nothing", `{"total":3,"matches":0,"sort":"users","order":"desc","ticks":[100,200],"lateTicks":[200],"expiringBy":1760604800,"since":200,"sinceCountedAt":290,"segments":[]}`},
		{late, "ads", "since=100&format=csv", header + "\"ads-Sports\",3,3,1,change since 1970-01-01T00:01:40Z\r\n"},
		{late, "ads", "since=200&format=csv", header + "\"ads-Sports\",3,3,1,change since the late tick of 1970-01-01T00:03:20Z\r\n"},
	} {
		s := serve(t, c.town, Options{})
		if got := s.do(t, "GET", "/segments?"+c.query, "", s.withTokens()[c.token]); got.status != 200 || got.body != c.want {
			t.Errorf("%s:\n got %v\nwant %s", c.query, got, c.want)
		}
	}
}

func TestRefusalsOfAChangeSince(t *testing.T) {
	town := newTown()
	town.mu.ticks = []townTick{{at: 100}}
	s := serve(t, town, Options{})
	s.wants(t, "GET /segments?since=99", 409, `"code":"history-too-short"`)
	s.wants(t, "GET /segments?since=0&format=csv", 409, `"code":"history-too-short"`)
	s.wants(t, "GET /segments?since=100&figures=false", 400, "since needs the figures")
	s.wants(t, "GET /segments?since=2099-01-01T00:00:00Z", 400, "since is in the future")
}

func TestAPageHasFiftySegmentsAndTheFileAll(t *testing.T) {
	town := newTown()
	town.segmentsMax = 2000
	for i := range town.segmentsMax {
		town.members(60, map[string]string{fmt.Sprint("s", i): "u1"})
	}
	s := serve(t, town, Options{})
	for query, want := range map[string]int{"": 50, "?limit=1000": 1000, "?format=csv": 2000, "?format=csv&limit=1500": 1500} {
		if got := s.do(t, "GET", "/segments"+query, ""); strings.Count(got.body, `"s`)-strings.Count(got.body, `"segments"`)-strings.Count(got.body, `"sort"`) != want {
			t.Errorf("%s: %.200v, want %d segments", query, got, want)
		}
	}
	got := s.do(t, "GET", "/segments?format=csv", "")
	if got.header.Get("Content-Type") != "text/csv; charset=utf-8" || got.header.Get("Content-Disposition") != `attachment; filename="segments.csv"` {
		t.Errorf("%v", got.header)
	}
}
