package api

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"headcount/internal/access"
	"headcount/node"
	"headcount/pg/feed"
)

// The town always watches ads-1 and news. The feed itself is tested with PostgreSQL, in systemtest.
func (t *town) Watches(node.Read) ([]feed.Watch, error) {
	return []feed.Watch{{Title: "ads-1", Since: 5}, {Title: "news", Since: 5}}, t.readErr
}

func (t *town) Watch(title string) (feed.Watch, bool, error) {
	return feed.Watch{Title: title, Since: 5}, title != "ads-1" && title != "news", t.nodesErr
}

func (t *town) Unwatch(string) error { return t.nodesErr }

func (t *town) ChangesPerDay(context.Context, string) ([]feed.Day, error) { return nil, nil }

func (t *town) Changes(ctx context.Context, q feed.Query) (feed.Page, error) {
	if t.polling != nil {
		t.polling(ctx, q)
	}
	page := feed.Page{Changes: []feed.Change{}, Next: "1"}
	if q.After == "" && strings.HasPrefix("news", q.Prefix) {
		page.Changes = append(page.Changes, feed.Change{Event: "1", Time: 7, User: "secret-user", Segment: "news", Change: "entered", EventID: "1", UserID: "secret-user"})
	}
	if q.After == "two pages" || q.After == "breaks off" {
		page.Changes = []feed.Change{{Time: 8, User: "=a,b", Segment: "007", Change: "left", Reason: "expired"}}
		page.More, page.Next = true, map[string]string{"breaks off": "old"}[q.After]
	}
	if q.After == "old" {
		return page, fmt.Errorf("%w: list the members anew", feed.ErrGone)
	}
	return page, ctx.Err()
}

func TestWatching(t *testing.T) {
	s := serve(t, newTown(), Options{})
	s.wants(t, "PUT /segments/a%2Fb/watch", 201, `{"title":"a/b","since":5,"warning":"the segment \"a/b\" has no members"}`)
	s.wants(t, "PUT /segments/news/watch", 200, `{"title":"news","since":5,`)
	s.wants(t, "PUT /segments/%2E/watch", 400, "the segment in the path")
	s.wants(t, "GET /segments/news/watch", 200, `{"title":"news","since":5,"days":[]}`)
	s.wants(t, "GET /segments/new/watch", 404, "not watched")
	s.wants(t, "DELETE /segments/news/watch", 204, "")
	s.wants(t, "GET /watches", 200, `{"watches":[{"title":"ads-1","since":5}]}`, s.withTokens()["ads"])

	town := newTown()
	town.nodesErr = &node.Refused{Reason: "no PostgreSQL"}
	s = serve(t, town, Options{})
	s.wants(t, "PUT /segments/news/watch", 409, "no PostgreSQL")
	s.wants(t, "DELETE /segments/news/watch", 409, "no PostgreSQL")
}

func TestPagesOfChanges(t *testing.T) {
	s := serve(t, newTown(), Options{})
	s.wants(t, "GET /changes", 403, "http.member_lists")
	s.SetPolicy(Policy{MemberLists: true})
	got := s.wants(t, "GET /changes?segment=news", 200, `{"changes":[{"id":"1","time":7,"ID":"secret-user","segment":"news","change":"entered","eventId":"1","userId":"secret-user"}],"next":"1","more":false}`)
	if got.header.Get("Cache-Control") != "no-store" {
		t.Errorf("%v", got)
	}
	s.wants(t, "GET /changes?after=1&wait=1", 200, `"changes":[]`)
	s.wants(t, "GET /changes?after=old", 410, "list the members anew")
	s.wants(t, "GET /metrics", 200, `code="410",method="GET",route="/changes"} 1`)
	for query, words := range map[string]string{
		"limit=10001": "to 10000:", "limit=0": "to 10000:", "wait=61": "0 to 60", "wait=-1": "0 to 60", "wait=": "0 to 60", "wait=1&wait=1": "twice",
		"segment=": "is empty", "segment=%00": "control", "segments=a": "order, format, limit, after, segment, wait, since, change and allow_incomplete",
		"order=desc": "oldest or newest", "change=gone": "entered, left or erased", "since=x": "since", "format=xml": "ndjson",
		"format=csv&limit=5": "leave out limit", "format=csv&wait=1": "leave out wait", "order=newest&wait=1": "leave out wait",
	} {
		s.wants(t, "GET /changes?"+query, 400, words)
	}
	if log := s.log.String(); strings.Count(log, "action=changes") != 1 || !strings.Contains(log, "subject=news events=1") || strings.Contains(log, "secret") {
		t.Errorf("the log must have only the page with events, and no ID: %s", log)
	}
	s.Retire()
	s.wants(t, "GET /changes?wait=1", 200, "entered")
	s.wants(t, "GET /changes?after=1", 200, `"changes":[]`)
	s.wants(t, "GET /changes?after=1&wait=1", 503, "stopping")
}

func TestFilesOfChanges(t *testing.T) {
	s := serve(t, newTown(), Options{})
	s.SetPolicy(Policy{MemberLists: true})
	for format, want := range map[string]string{
		"csv":         "id,segment,change,reason,time\n\"'=a,b\",007,left,expired,1970-01-01T00:00:08Z\nsecret-user,news,entered,,1970-01-01T00:00:07Z",
		"spreadsheet": "\ufeff'id,segment,change,reason,time\n\"'=a,b\",\"'007\",left,expired,1970-01-01T00:00:08Z\n\"secret-user\",",
		"ndjson":      `"reason":"expired","eventId":"","userId":""}` + "\n" + `{"id":"1","time":7,"ID":"secret-user"`,
	} {
		if got := s.wants(t, "GET /changes?after=two+pages&format="+format, 200, want); !strings.Contains(got.header.Get("Content-Disposition"), `"changes.`) {
			t.Errorf("%v", got)
		}
	}
	if log := s.log.String(); strings.Count(log, "action=changes") != 3 {
		t.Errorf("the log must have each file: %s", log)
	}
	s.wants(t, "GET /changes?after=old&format=csv", 410, "list the members anew")

	conn := s.dial(t)
	defer conn.Close()
	io.WriteString(conn, requestText("GET", "/changes?after=breaks+off&format=csv", ""))
	if all, _ := io.ReadAll(conn); strings.HasSuffix(string(all), "0\r\n\r\n") {
		t.Errorf("a file that broke off has its last chunk: %q", all)
	}
}

func TestTheQueryReachesTheFeed(t *testing.T) {
	town, asked := newTown(), make(chan feed.Query, 1)
	town.polling = func(_ context.Context, q feed.Query) { asked <- q }
	s := serve(t, town, Options{})
	ads := s.withTokens()["ads"]
	for query, want := range map[string]feed.Query{
		"after=&wait=0":                    {Prefix: "ads-", Limit: 1000},
		"order=oldest&since=1700000000":    {Prefix: "ads-", Limit: 1000, Since: 1700000000},
		"order=newest":                     {Prefix: "ads-", Limit: 1000, Newest: true, Discreet: true},
		"change=left":                      {Prefix: "ads-", Limit: 1000, Change: "left", Discreet: true},
		"format=ndjson":                    {Prefix: "ads-", Limit: feed.LimitMax, Discreet: true, Current: true},
		"format=csv&allow_incomplete=true": {Prefix: "ads-", Limit: feed.LimitMax, Discreet: true},
		"after=now&segment=ads-a,b&segment=ads-+%2B&limit=10000&wait=1m": {After: "now", Segments: []string{"ads-a,b", "ads- +"}, Prefix: "ads-", Limit: 10000, Wait: time.Minute},
	} {
		if s.wants(t, "GET /changes?"+query, 200, "", ads).status != 200 {
			continue
		}
		if got := <-asked; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v", query, got)
		}
	}
}

func TestALongPoll(t *testing.T) {
	t.Parallel()
	const timeout = time.Second
	town, waiting, event := newTown(), make(chan struct{}), make(chan struct{})
	town.polling = func(ctx context.Context, _ feed.Query) {
		waiting <- struct{}{}
		select {
		case <-event:
		case <-ctx.Done():
		}
	}
	s := serve(t, town, Options{WriteTimeout: timeout})
	request := requestText("GET", "/changes?wait=60", "", s.withTokens()["members"])

	t.Log("ends with its client")
	conn := s.dial(t)
	io.WriteString(conn, request)
	<-waiting
	conn.Close()
	waitFor(t, "the poll ends", func() bool { return s.metrics.InFlight.Load() == 0 })
	if log := s.log.String(); strings.Contains(log, "ERROR") {
		t.Error(log)
	}

	conn = s.dial(t)
	defer conn.Close()
	poll := func(meanwhile func()) reply {
		io.WriteString(conn, request)
		<-waiting
		meanwhile()
		event <- struct{}{}
		return readReply(t, bufio.NewReader(conn), "GET")
	}
	t.Log("outlasts the timeout of a reply")
	if got := poll(func() { time.Sleep(timeout * 3 / 2) }); got.status != 200 {
		t.Errorf("%v", got)
	}
	t.Log("gives nothing to a token that is revoked meanwhile")
	poll(func() { s.SetPolicy(Policy{Tokens: access.NewTokens()}) }).problem(t, 401)
}
