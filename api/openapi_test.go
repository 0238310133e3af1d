package api

import (
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"headcount/api/internal/problem"
	"headcount/api/internal/query"
)

// openAPIDocument is the part of openapi.json that the routes must agree with.
type openAPIDocument struct {
	OpenAPI string
	Paths   map[string]map[string]json.RawMessage
}

type openAPIOperation struct {
	Responses   map[string]json.RawMessage
	Parameters  []struct{ Name, In, Ref string }
	RequestBody struct {
		Content map[string]json.RawMessage
	}
}

func readOpenAPI(t *testing.T) openAPIDocument {
	t.Helper()
	var document openAPIDocument
	if err := json.Unmarshal(openAPI, &document); err != nil {
		t.Fatalf("openapi.json: %v", err)
	}
	return document
}

func TestOpenAPIDescribesTheRoutes(t *testing.T) {
	var described, served []string
	for path, item := range readOpenAPI(t).Paths {
		for method := range item {
			if method != "parameters" {
				described = append(described, strings.ToUpper(method)+" "+path)
			}
		}
	}
	for _, r := range servedRoutes() {
		served = append(served, r.method+" "+r.pattern)
	}
	slices.Sort(described)
	slices.Sort(served)
	if !slices.Equal(described, served) {
		t.Errorf("openapi.json has\n%s\nbut the routes are\n%s", strings.Join(described, "\n"), strings.Join(served, "\n"))
	}
}

func TestOpenAPIDescribesWhatEachRouteReads(t *testing.T) {
	document := readOpenAPI(t)
	for _, r := range servedRoutes() {
		var operation openAPIOperation
		if err := json.Unmarshal(document.Paths[r.pattern][strings.ToLower(r.method)], &operation); err != nil {
			t.Fatalf("%s %s: %v", r.method, r.pattern, err)
		}
		if described := len(operation.RequestBody.Content) > 0; described != r.body {
			t.Errorf("%s %s: body described: %v, read: %v", r.method, r.pattern, described, r.body)
		}
		text := string(document.Paths[r.pattern][strings.ToLower(r.method)])
		consistency := "/parameters/consistency"
		if r.isAboutPeople() {
			consistency = "/parameters/currentConsistency"
		}
		for param, described := range map[query.Params]bool{
			query.Consistency:     strings.Contains(text, consistency),
			query.AllowEmpty:      strings.Contains(text, "/parameters/allowEmptyExclusions"),
			query.AllowIncomplete: strings.Contains(text, "/parameters/allowIncomplete"),
			query.MaxAge:          strings.Contains(text, "/parameters/maxAge"),
			query.Version:         strings.Contains(text, "/parameters/minVersion"),
			query.Limit:           strings.Contains(text, `"limit"`),
			query.At:              strings.Contains(text, `"name": "at"`) || strings.Contains(text, "/parameters/membersAt"),
			query.Until:           strings.Contains(text, `"name": "until"`),
			query.Step:            strings.Contains(text, `"name": "step"`),
			query.From:            strings.Contains(text, `"name": "from"`),
			query.To:              strings.Contains(text, `"name": "to"`),
			query.Strict:          strings.Contains(text, `"name": "strict"`),
			query.Suppress:        strings.Contains(text, `"name": "suppress"`),
			query.Titles:          strings.Contains(text, `"name": "titles"`),
			query.Expression:      strings.Contains(text, `"name": "q"`),
			query.Prefix:          strings.Contains(text, `"name": "prefix"`),
			query.Segment:         strings.Contains(text, `"name": "segment"`),
			query.Wait:            strings.Contains(text, `"name": "wait"`),
			query.Since:           strings.Contains(text, `"name": "since"`),
			query.Change:          strings.Contains(text, `"name": "change"`),
			query.After:           strings.Contains(text, `"name": "after"`),
		} {
			if (r.query&param != 0) != described {
				t.Errorf("%s %s: parameter %d described: %v", r.method, r.pattern, param, described)
			}
		}
		if has := operation.Responses; has["200"] == nil && has["204"] == nil || has["500"] == nil {
			t.Errorf("%s %s: describe 200 or 204, and 500", r.method, r.pattern)
		}
	}
}

// A status that openapi.json does not have must not be sent: every bad request of
// the table that reaches a route is described.
func TestOpenAPIDescribesEveryRefusal(t *testing.T) {
	document, routes := readOpenAPI(t), newRouteTable(servedRoutes())
	checked := 0
	for _, bad := range readBadRequests(t) {
		if bad.Raw != "" || bad.Status == 404 || bad.Status == 405 {
			continue
		}
		r := routes.find([]byte(bad.Method), []byte(expand(bad.Target))).route
		var operation openAPIOperation
		if err := json.Unmarshal(document.Paths[r.pattern][strings.ToLower(r.method)], &operation); err != nil {
			t.Fatalf("%s: %s %s: %v", bad.Name, r.method, r.pattern, err)
		}
		if _, described := operation.Responses[strconv.Itoa(bad.Status)]; !described {
			t.Errorf("%s: %s %s does not describe %d", bad.Name, r.method, r.pattern, bad.Status)
		}
		checked++
	}
	if checked < 60 {
		t.Errorf("only %d were checked", checked)
	}
}

// Every $ref leads somewhere.
func TestOpenAPIReferencesAreKept(t *testing.T) {
	var document any
	if err := json.Unmarshal(openAPI, &document); err != nil {
		t.Fatal(err)
	}
	references := 0
	var walk func(value any)
	walk = func(value any) {
		switch value := value.(type) {
		case []any:
			for _, element := range value {
				walk(element)
			}
		case map[string]any:
			if reference, ok := value["$ref"].(string); ok {
				references++
				if !leadsSomewhere(document, reference) {
					t.Errorf("%s leads nowhere", reference)
				}
			}
			for _, member := range value {
				walk(member)
			}
		}
	}
	walk(document)
	if references < 20 {
		t.Errorf("only %d references", references)
	}
}

func leadsSomewhere(document any, reference string) bool {
	path, local := strings.CutPrefix(reference, "#/")
	for name := range strings.SplitSeq(path, "/") {
		object, _ := document.(map[string]any)
		document = object[name]
	}
	return local && document != nil
}

func TestProblemTypesAreDescribed(t *testing.T) {
	manual, err := os.ReadFile("../docs/API.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []problem.Kind{
		problem.BadRequest, problem.NotFound, problem.Method, problem.Timeout, problem.Refused, problem.TooLarge, problem.MediaType,
		problem.SegmentsFull, problem.HeaderTooLarge, problem.Internal, problem.NotApplied, problem.OutboxFull, problem.Stale, problem.Busy,
		problem.Unknown, problem.Partly, problem.Unauthorized, problem.Forbidden, problem.MemoryFull, problem.Precondition, problem.Gone,
	} {
		if !strings.Contains(string(openAPI), `"`+problem.URN+kind.Name+`"`) {
			t.Errorf("openapi.json lacks %s", kind.Name)
		}
		if !strings.Contains(string(manual), "`"+kind.Name+"`") {
			t.Errorf("docs/API.md lacks %s", kind.Name)
		}
	}
}

func TestOpenAPIIsServed(t *testing.T) {
	s := serve(t, newTown(), Options{})
	if got := s.do(t, "GET", "/openapi.json", ""); got.status != 200 || got.body+"\n" != string(openAPI) {
		t.Errorf("%.200v", got)
	}
}
