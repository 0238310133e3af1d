package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/api/internal/problem"
	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/record"
	"headcount/node"
)

// members puts users into segments for so many seconds. Each segment's IDs are separated by spaces.
func (t *town) members(seconds int64, segments map[string]string) *town {
	for segment, ids := range segments {
		for id := range strings.FieldsSeq(ids) {
			t.Write(fsm.Record{Op: fsm.OpPut, ID: []byte(id), Segment: []byte(segment), Expiry: t.now.Unix() + seconds})
		}
	}
	return t
}

func jsonText(t *testing.T, value any) string {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAudiences(t *testing.T) {
	town := newTown().members(600, map[string]string{"sports": "u1 u2 u3", "New York": "u2 u4 u5", "C++": "u1 u3 u9", "news": "u4"})
	s := serve(t, town.members(60, map[string]string{"optout": "u2 u5"}), Options{})
	const expression = `(sports OR "New York") AND NOT optout`
	for _, c := range []struct{ target, q, want string }{
		{"/audience/count?consistency=local", expression, `{"usersCount":3,"emptySegments":[]}`},
		{"/audience/count?at=1760000060", expression, `{"usersCount":5,"emptySegments":["optout"]}`},
		{"/audience/count?at=1759999997", `sprots or "C++" or "a\"b"`, `{"usersCount":3,"emptySegments":["sprots","a\"b"]}`},
		{
			"/audience/segments?max_age=1", expression,
			`{"usersCount":3,"segments":[{"title":"C++","usersCount":2},{"title":"news","usersCount":1}],"emptySegments":[]}`,
		},
		{
			"/audience/segments?limit=2", "sports",
			`{"usersCount":3,"segments":[{"title":"C++","usersCount":2},{"title":"New York","usersCount":1}],"emptySegments":[]}`,
		},
		{"/audience/segments?at=1760000600", "sports", `{"usersCount":0,"segments":[],"emptySegments":["sports"]}`},
	} {
		for method, got := range map[string]reply{
			"GET":  s.do(t, "GET", c.target+"&q="+url.QueryEscape(c.q), ""),
			"POST": s.do(t, "POST", c.target, jsonText(t, map[string]string{"q": c.q})),
		} {
			if got.status != 200 || got.body != c.want {
				t.Errorf("%s %s of %s: %v, want %s", method, c.target, c.q, got, c.want)
			}
		}
	}
}

func TestARankingHasTwentySegmentsByDefault(t *testing.T) {
	town := newTown()
	for i := range 30 {
		town.members(60, map[string]string{fmt.Sprint("s", i): "u1"})
	}
	var got struct{ Segments []node.SegmentCount }
	if serve(t, town, Options{}).do(t, "GET", "/audience/segments?q=s0", "").decode(t, &got); len(got.Segments) != 20 {
		t.Errorf("%v", got)
	}
}

func TestTheProblemOfAnExpressionHasItsPosition(t *testing.T) {
	var got struct{ Position int }
	if serve(t, newTown(), Options{}).do(t, "POST", "/audience/count", `{"q":"K\u00f6ln && b"}`).decode(t, &got); got.Position != 6 {
		t.Errorf("%+v", got)
	}
}

func TestExpressionsTakeTheTitlesThatWritesTake(t *testing.T) {
	titles := []string{"", strings.Repeat("é", record.NameBytesMax/2), strings.Repeat("a", record.NameBytesMax+1), "\uFFFD", "\u2028"}
	for r := range rune(0x100) {
		titles = append(titles, string(r))
	}
	for _, title := range titles {
		if _, err := audience.Parse(jsonText(t, title)); (err == nil) != (record.CheckName([]byte(title)) == "") {
			t.Errorf("%q: %v", title, err)
		}
	}
}

// A token with a prefix gets the replies of a cluster that has no other segments, although these are larger and sort first.
func TestAPrefixHidesOtherSegments(t *testing.T) {
	own := map[string]string{"ads-1": "u1 u2 u3", "ads-2": "u1 u2", "ads-3": "u3"}
	alone := serve(t, newTown().members(60, own), Options{})
	shared := serve(t, newTown().members(60, own).members(60, map[string]string{"a": "u1 u2 u3 u4", "ads": "u1 u2 u3", "news": "u1 u2 u3"}), Options{})
	token := shared.withTokens()["ads"]
	for _, c := range []struct{ method, target, body string }{
		{"GET", "/audience/count?q=ads-1+AND+NOT+ads-4", ""},
		{"GET", "/audience/segments?q=ads-1", ""},
		{"POST", "/audience/segments?limit=1", `{"q":"ads-1"}`},
		{"POST", "/users/lookup", `{"IDs":["u1","u4"]}`},
		{"GET", "/users/u3", ""},
		{"GET", "/segments/count?after=&limit=2", ""},
		{"GET", "/segments/count?prefix=a&limit=1", ""},
		{"GET", "/segments/count?prefix=news", ""},
		{"GET", "/segments/count?after=ads-3", ""},
	} {
		got, want := shared.do(t, c.method, c.target, c.body, token), alone.do(t, c.method, c.target, c.body)
		if got.status != 200 || got.body != want.body {
			t.Errorf("%s %s: %v, want %s", c.method, c.target, got, want.body)
		}
	}
	exists, missing := shared.do(t, "GET", "/audience/count?q=news", "", token), shared.do(t, "GET", "/audience/count?q=none", "", token)
	if exists.problem(t, 403); strings.Replace(exists.body, "news", "none", 1) != missing.body {
		t.Errorf("the refusals differ: %v and %v", exists, missing)
	}
}

// questions are the POSTs that only read.
var questions = map[string]string{"/audience/count": `{"q":"a"}`, "/audience/segments": `{"q":"a"}`, "/users/lookup": `{"IDs":["u1"]}`}

func TestQuestionsAreReads(t *testing.T) {
	town := newTown()
	town.age, town.timeErr = 5*time.Second, &node.NotApplied{Reason: "the clock is off"}
	s := serve(t, town, Options{})
	s.fillMemory(s.routes.write)
	for path, body := range questions {
		if got := s.do(t, "POST", path+"?consistency=local", body); got.status != 200 || got.header.Get(headerAge) != "5" {
			t.Errorf("%s, while no write is taken: %v", path, got)
		}
		if p := s.do(t, "POST", path+"?consistency=local&max_age=2", body).problem(t, 503); p.Type != problem.URN+"stale" {
			t.Errorf("%s: %+v", path, p)
		}
		s.do(t, "POST", path+"?consistency=linearizable", body, "Headcount-Min-Version: 1:7")
		if got := town.lastRead(); !got.Linearizable || len(got.Min) != 1 || got.Min[0] != (node.ShardIndex{Shard: 1, Index: 7}) {
			t.Errorf("%s: %+v", path, got)
		}
	}
	if log := s.log.String(); strings.Contains(log, "audit") {
		t.Errorf("reads are audited: %s", log)
	}
}

func TestQuestionsThatFailSayWhy(t *testing.T) {
	town := newTown()
	town.readErr = &node.Behind{Reason: "shard 3 is behind"}
	s := serve(t, town, Options{})
	for path, body := range questions {
		if p := s.do(t, "POST", path, body).problem(t, 503); p.Detail != "shard 3 is behind" {
			t.Errorf("%s: %+v", path, p)
		}
	}
}

func TestAnAudienceEndsWhenTheClientDisconnects(t *testing.T) {
	t.Parallel()
	zipped := string(fasthttp.AppendGzipBytes(nil, []byte(`{"q":"a"}`)))
	for _, c := range []struct {
		request string
		counted bool // its body holds memory
	}{
		{requestText("GET", "/audience/count?q=a", ""), false},
		{requestText("POST", "/audience/segments", `{"q":"a"}`), false},
		{requestText("POST", "/audience/count", `{"q":"a`+strings.Repeat(" ", 100_000)+`"}`), true},
		{requestText("POST", "/audience/count", zipped, "Content-Encoding: gzip"), false},
		{"POST /audience/count HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n9\r\n{\"q\":\"a\"}\r\n0\r\n\r\n", false},
	} {
		town := newTown()
		began, ended := make(chan struct{}), make(chan error, 1) // one audience each
		town.overlapping = func(ctx context.Context) error {
			close(began)
			select {
			case <-ctx.Done():
			case <-time.After(testTimeout):
			}
			ended <- ctx.Err()
			return &node.Busy{Reason: "given up"}
		}
		s := serve(t, town, Options{})
		conn := s.dial(t)
		io.WriteString(conn, c.request)
		<-began
		if held := s.memoryHeld(); held > 0 != c.counted {
			t.Errorf("%.120q holds %d bytes", c.request, held)
		}
		conn.Close()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("%.120q: the work went on: %v", c.request, err)
		}
		waitFor(t, "the memory is free again", func() bool { return s.memoryHeld() == 0 })
	}
}
