package api

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"headcount/api/internal/bulk"
	"headcount/internal/record"
)

func listOf(t *testing.T, id string, titles ...string) string {
	return `{"ID":"` + id + `","segments":` + jsonText(t, append([]string{}, titles...)) + `}`
}

// titlesOf returns n different titles of so many bytes, made of a letter and a number.
func titlesOf(n int, letter string, bytes int) []string {
	titles := make([]string, n)
	for i := range titles {
		titles[i] = fmt.Sprintf("%s%04d", strings.Repeat(letter, (bytes-4)/len(letter)), i)
	}
	return titles
}

func TestAListOfSegmentsGetsTheReplyOfABulkRequest(t *testing.T) {
	s := serve(t, newTown(), Options{})
	for _, c := range []struct{ body, want string }{
		{`{"ID":"u1","segments":["a","b","a"],"expiresIn":60}`, `{"created":2,"renewed":0,"unchanged":1,"expired":0,"rejected":0,"rejections":[]}`},
		{`{"segments":["\u0061"],"ID":"u\u0031"}`, `{"created":0,"renewed":1,"unchanged":0,"expired":0,"rejected":0,"rejections":[]}`},
		{`{"ID":"u1","segments":[]}`, `{"created":0,"renewed":0,"unchanged":0,"expired":0,"rejected":0,"rejections":[]}`},
		{`{"ID":"u1","segments":["b","c"],"remove":true}`, `{"created":0,"renewed":0,"unchanged":0,"expired":0,"deleted":1,"absent":1,"rejected":0,"rejections":[]}`},
		{`{"ID":"u1","segment":"a","segments":7,"expiresIn":60}`, `{"status":"unchanged"}`}, // a shipper's key
		{`{"ID":"u1","segment":"a","expiresIn":60,"segments":["x"]}`, `{"status":"unchanged"}`},
		{`{"ID":"u1","segments":["x",7],"segment":"a","expiresIn":60}`, `{"status":"unchanged"}`},
	} {
		if got := s.post(t, asJSON, c.body); got.status != 200 || strings.TrimSpace(got.body) != c.want {
			t.Errorf("%s: %v, want %s", c.body, got, c.want)
		}
	}
	if held := s.town.snapshot(); len(held) != 1 || held[membershipKey{"u1", "a"}] == 0 {
		t.Errorf("%v", held)
	}
}

func TestTheLongestListFitsEveryKindOfBody(t *testing.T) {
	// Python's json.dumps escapes all that is not ASCII.
	longest := strings.ReplaceAll(listOf(t, "u1", titlesOf(record.SegmentsMax, "é", 128)...), "é", `\u00e9`)
	tooMany := listOf(t, "u2", titlesOf(record.SegmentsMax+1, "a", 5)...)
	for name, c := range map[string]struct{ contentType, before, after string }{
		"alone": {asJSON, "", ""}, "a line": {asNDJSON, "\n", "\n"}, "an element": {asJSON, "[", "]"},
	} {
		for _, target := range []string{"/users", "/users?strict=true"} {
			town := newTown()
			town.segmentsMax = record.SegmentsMax
			s := serve(t, town, Options{})
			var got bulkDocument
			if s.do(t, "POST", target, c.before+longest+c.after, c.contentType).decode(t, &got); got.Created != record.SegmentsMax {
				t.Errorf("%s: %+v", name, got)
			}
			p := s.do(t, "POST", target, c.before+tooMany+c.after, c.contentType).problem(t, 400)
			if !strings.Contains(p.Detail, "more than 2000 titles") || len(town.snapshot()) != record.SegmentsMax {
				t.Errorf("%s: %+v", name, p)
			}
		}
	}
}

func TestAListIsRejectedWholeForOneTitleBeyondItsToken(t *testing.T) {
	s := serve(t, newTown(), Options{})
	ads, mixed := s.withTokens()["ads"], listOf(t, "u1", "ads-1", "news")
	s.do(t, "POST", "/users", mixed, asJSON, ads).problem(t, 403)
	var got bulkDocument
	s.do(t, "POST", "/users", listOf(t, "u2", "ads-1", "ads-2")+"\n"+mixed, asNDJSON, ads).decode(t, &got)
	if got.Created != 2 || got.Rejected != 1 || got.Rejections[0].Record != 2 || len(s.town.snapshot()) != 2 {
		t.Errorf("%+v, %v", got, s.town.snapshot())
	}
}

func TestAListWithSegmentsTooManyIsOneRejection(t *testing.T) {
	town := newTown()
	town.segmentsMax = 2
	s := serve(t, town, Options{})
	var got bulkDocument
	r := s.post(t, asJSON, listOf(t, "u1", "a", "b", "c", "a", "d"))
	if r.decode(t, &got); r.status != 200 || got.Created != 2 || got.Rejected != 1 || !strings.Contains(got.Rejections[0].Reason, `2 of its 5 segments, the first being "c"`) {
		t.Errorf("%v", r)
	}
	s.post(t, asJSON, listOf(t, "u2", "c", "d")).problem(t, 400)
	s.do(t, "POST", "/users?strict=true", listOf(t, "u2", "a", "d"), asJSON).problem(t, 422)
}

// Lists of any length do what their memberships do one by one, in chunks within the bound.
func TestListsAgreeWithSingleRecords(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	all := titlesOf(record.SegmentsMax, "t", 5)
	var lists, singles []string
	var rejected []uint64
	for number := uint64(1); number <= 60; number++ {
		id, from := fmt.Sprint("u", random.IntN(5)), random.IntN(len(all))
		titles := all[from:min(len(all), from+[]int{0, 1, 3, 2000}[random.IntN(4)])]
		end := []string{`,"remove":true}`, `,"expiresIn":60}`, `}`}[random.IntN(3)]
		if random.IntN(6) == 0 {
			lists, rejected = append(lists, listOf(t, id, append(slices.Clone(titles), "")...)), append(rejected, number)
			continue
		}
		lists = append(lists, strings.TrimSuffix(listOf(t, id, titles...), "}")+end)
		for _, title := range titles {
			singles = append(singles, `{"ID":"`+id+`","segment":"`+title+`"`+end)
		}
	}
	post := func(records []string) (*town, bulkDocument) {
		town := newTown()
		town.segmentsMax = len(all)
		var got bulkDocument
		serve(t, town, Options{}).post(t, asNDJSON, strings.Join(records, "\n")).decode(t, &got)
		return town, got
	}
	town, got := post(lists)
	model, want := post(singles)
	var numbers []uint64
	for _, r := range got.Rejections {
		numbers = append(numbers, r.Record)
	}
	got.Rejected, got.Rejections, want.Rejections = 0, nil, nil
	if !maps.Equal(town.snapshot(), model.snapshot()) || fmt.Sprint(got) != fmt.Sprint(want) || !slices.Equal(numbers, rejected) {
		t.Errorf("%+v, rejected %v; want %+v, %v", got, numbers, want, rejected)
	}
	if chunks := town.chunkSizes(); slices.Max(chunks) > bulk.ChunkRecordsMax {
		t.Errorf("chunks of %v", chunks)
	}
}
