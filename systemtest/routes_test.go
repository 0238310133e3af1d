package systemtest

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/cli"
	"headcount/client"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// notForCommands are the operations and query parameters that no command needs, with the reasons.
var notForCommands = map[string]string{
	"GET /audience/count":          "POST does the same",
	"GET /audience/segments":       "POST does the same",
	"GET /audience/users":          "POST does the same",
	"GET /segments/{title}/users":  "a title is an expression",
	"POST /users/lookup/audiences": "GET /users/{ID}/audiences does the same",
	"GET /openapi.json":            "it is for generators",
	"GET /console":                 "it is for browsers",
	"GET /console/{file}":          "it is for browsers",
	"GET /audiences?format":        "it is for Prometheus",
	"GET /segments/count?format":   "it is for Prometheus",
	"max_age":                      "a command reads the latest, or with --local whatever there is",
	"strict":                       "import writes the valid records, and reports the others",
}

// A routeRecorder is a proxy that notes the operations of api/openapi.json that pass it, and their query parameters.
type routeRecorder struct {
	url string

	mu      sync.Mutex
	unasked map[string][]string // by operation: its query parameters, and "" for itself
}

func recordRoutes(t *testing.T, n *harness.Node) *routeRecorder {
	type parameter struct {
		Name, In string
		Ref      string `json:"$ref"`
	}
	var api struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct{ Parameters map[string]parameter }
	}
	if err := json.Unmarshal([]byte(harness.ReadText(t, "../api/openapi.json")), &api); err != nil {
		t.Fatal(err)
	}
	r, routes := &routeRecorder{unasked: map[string][]string{}}, http.NewServeMux()
	for pattern, methods := range api.Paths {
		delete(methods, "parameters") // those of the path
		for method, text := range methods {
			var described struct{ Parameters []parameter }
			if err := json.Unmarshal(text, &described); err != nil {
				t.Fatal(err)
			}
			operation, names := strings.ToUpper(method)+" "+pattern, []string{""}
			for _, p := range described.Parameters {
				if p.Ref != "" {
					p = api.Components.Parameters[path.Base(p.Ref)]
				}
				if p.In == "query" && notForCommands[p.Name] == "" && notForCommands[operation+"?"+p.Name] == "" {
					names = append(names, p.Name)
				}
			}
			if notForCommands[operation] == "" {
				r.unasked[operation] = names
			}
			routes.HandleFunc(operation, func(w http.ResponseWriter, asked *http.Request) {
				r.mu.Lock()
				r.unasked[operation] = slices.DeleteFunc(r.unasked[operation], func(name string) bool { return name == "" || asked.URL.Query().Has(name) })
				r.mu.Unlock()
				forwardTo(n).ServeHTTP(w, asked)
			})
		}
	}
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

// Commands send their requests with the Go client, so a route that has a command has a method too. The exception is
// healthcheck, which asks any URL: its routes are asked with the client here.
func TestCommandsAndTheClientReachEveryRoute(t *testing.T) {
	harness.ParallelLight(t)
	database := postgres.NewDatabase(t)
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: database, TickSchedule: farTick(), More: "http: {member_lists: true}\nwrite: {protected_segments: []}\n"})
	recorder := recordRoutes(t, n)
	files := strings.NewReplacer("DSN", database, "BACKUP", t.TempDir()+"/backup", "PEER", n.Peer,
		"INPUT", harness.WriteInput(t, "in.csv", "id,segment,seq\nann,sports,1\nbob,sports,1\n007,sports,1\nbob,optout,1\nbob,news,1\n"))
	// run wants a pattern to match all of a command's output, followed by its errors. Arguments are separated by |.
	run := func(line string, status int, pattern string) string {
		t.Helper()
		var out, errs strings.Builder
		got := cli.Main(t.Context(), append(strings.Split(files.Replace(line), "|"), "--url", recorder.url), &out, &errs)
		if got != status || !regexp.MustCompile(`(?s)^`+pattern+`$`).MatchString(out.String()+errs.String()) {
			t.Errorf("headcount %s: status %d, %q, errors %q; want %d and %s", line, got, &out, &errs, status, pattern)
		}
		return out.String()
	}

	run("watch|sports", 0, `watched\nwarning: .*"sports" has no members\n`)
	run("import|INPUT|--order-by|seq|--expires-in|3d", 0, `.*5 created.*`)
	run("saved|put|fans|sports AND NOT optout", 0, `saved\n`)
	run("members|sports", 0, `007\nann\nbob\n`) // it waits for the copy of every shard, so that cem's events are the newest
	run("put|cem|sports", 0, `created\n`)
	run("rm|cem|sports", 0, `deleted\n`)
	harness.WaitSaying(t, "removed", "changes", "--url", n.Base)
	harness.WaitSaying(t, `"left":1`, "watches", "sports", "--json", "--url", n.Base)

	for line, want := range map[string]struct{ text, json string }{
		"count|sports": {`3\n`, `"usersCount":3`},
		"count|--prefix|s|--after|a|--limit|5|--at|1d":             {`SEGMENT +USERS\nsports +3\n`, `"title":"sports"`},
		"segments|--search|o|--sort|title|--order|desc|--offset|1": {`SEGMENT.*\noptout +1 +- +1\n`, `"expiring":1`},
		"history|sports|--from|7d|--to|1s":                         {`TICK +USERS\n`, `"points":\[\]`},
		"forecast|sports|--until|5d|--step|4d":                     {`AT +USERS\n\S+Z +3\n\S+Z +0\n`, `"usersCount":0`},
		"overlap|sports|optout":                                    {`.*in all +1\nin any +3\n`, `"union":3`},
		"audience|sports AND NOT optout|--at|1d":                   {`2\n`, `"usersCount":2`},
		"rank|--saved|fans|--limit|1|--at|1d":                      {`SEGMENT +USERS +SHARE\n`, `"usersCount":2`},
		"get|ann":                                                  {`SEGMENT +EXPIRES\nsports .*`, `"ID":"ann"`},
		"get|--all|cem":                                            {`Data held about .*Events in the feed: 2\n.*`, `"reason":"removed"`},
		"get|ann|optout":                                           {`absent\n`, `"member":false`},
		"lookup|ann":                                               {`ID .*\nann +sports .*`, `"users":\[\{"ID":"ann"`},
		"saved|list":                                               {`NAME .*\nfans .*`, `"name":"fans"`},
		"saved|get|fans":                                           {`sports AND NOT optout\n`, `"q":"sports AND NOT optout"`},
		"saved|count|fans|--at|1d":                                 {`2\n`, `"usersCount":2`},
		"saved|history|fans|--from|7d|--to|1s":                     {`TICK .*`, `"points":\[\]`},
		"saved|of|ann":                                             {`fans\n`, `"audiences":\["fans"\]`},
		"members|sports|--after|007|--limit|1":                     {`ann\n`, `"ID":"ann"`},
		"members|--saved|fans|--limit|1":                           {`007\n`, `"ID":"007"`},
		"members|--saved|fans|--after|007":                         {`ann\n`, `"ID":"ann"`},
		"export|--dsn|DSN|--saved|fans|--no-wait":                  {`\{"ID":"007".*\{"ID":"ann".*exported 2 users.*`, `"ID":"ann"`},
		"copied":         {`copied\n`, `"stage":"copied"`},
		"watches":        {`SEGMENT +SINCE\nsports .*`, `"title":"sports"`},
		"watches|sports": {`DAY +ENTERED +LEFT\n.* 1\n`, `"left":1`},
		"changes|--segment|sports|--newest|--limit|1":   {`[^\n]*"ID":"cem"[^\n]*"left"[^\n]*\n`, `"reason":"removed"`},
		"changes|--change|entered|--since|1h|--limit|3": {`([^\n]*"entered"\}\n){3}`, `"change":"entered"`},
		"verify|--dsn|DSN": {`.*3 equal.*`, `"postgres":3,"title":"sports","verdict":"equal"`},
		"set":              {`KEY +VALUE\n.*`, `"cluster.segments_max":`},
		"status":           {`.*n1.*`, `"nodes"`},
	} {
		run(line, 0, want.text)
		out := run(line+"|--json", 0, `.*`+want.json+`.*`)
		for values := json.NewDecoder(strings.NewReader(out)); values.More(); {
			if err := values.Decode(new(any)); err != nil {
				t.Fatalf("headcount %s --json: %v in %q", line, err, out)
			}
		}
	}
	run("segments|--format|csv|--counts|--limit|1", 0, "\ufeff.*\n\"sports\",3,,,\r\n")
	run("segments|--since|2027-01-04", 1, `.*409.*does not reach back to 2027-01-04T00:00:00Z.*`)
	run("history|--prefix|s|--from|7d|--to|1s", 0, "at,title,usersCount,countedAt\n")
	run("members|sports|--at|1m|--limit|1", 0, `007\n`)
	run("members|--saved|fans|--at|1m|--limit|1", 0, `007\n`)
	run("members|--saved|fans|--allow-empty-exclusions|--allow-incomplete|--format|csv", 0, `id\n007\nann\n`)
	run("members|sports AND NOT typo|--allow-empty-exclusions|--allow-incomplete|--format|spreadsheet", 0, "\ufeff'id\n\"'007\"\n.*warning: the segment \"typo\" has no members\n")
	run("saved|of|ann|--allow-empty-exclusions", 0, `fans\n`)
	run("members|fans", 0, `warning: "fans" is a saved audience[^\n]*\n`)
	run("export|--dsn|DSN|--segment|fans", 0, `warning: "fans" is a saved audience[^\n]*\nexported 0 users.*`)
	run("export|--dsn|DSN|--audience|news AND NOT typo|--no-wait|--allow-empty-exclusions", 0, `[^\n]*bob[^\n]*\nwarning: the segment "typo" has no members\nunchecked: [^\n]*\nexported 1 user.*`)
	postgres.Execute(t, database, `INSERT INTO users (id, segment, expired_segment) VALUES ('eve', 'stray', 'infinity')`)
	run("export|--dsn|DSN|--segment|stray", 0, `warning: [^\n]*\nleft out 1 user [^\n]*\nexported 0 users.*`)
	postgres.Execute(t, database, `DELETE FROM users WHERE id = 'eve'`)
	run("export|--dsn|DSN|--saved|typo", 1, `[^\n]*nothing was exported.*404.*`)
	run("changes|--change|left|--allow-incomplete|--format|csv", 0, `id,segment,change,reason,time\ncem,sports,left,removed,\S+\n`)
	run("changes|--since|2099-01-01T00:00:00Z", 0, ``)
	run("changes|--after|now", 0, ``)
	run("metrics", 0, `.*headcount_.*`)
	run("backup|--to|BACKUP", 0, `wrote .*`)

	run("rm|cem|--suppress|1d", 0, `erased\nwarning: the user "cem" had no membership.*`)
	run("unsuppress|cem", 0, `unsuppressed\n`)
	run("erase|--suppress|never|--wait|"+harness.WriteInput(t, "leavers.csv", "id\ncem\n"), 0, `.*erased 1 user .*PostgreSQL has no membership.*`)
	run("token|show", 0, `NAME +ROLES +PREFIX\n.*`)
	run("import|INPUT|--replace|--expires-in|3d", 0, `.*replaced .*`)
	run("rename|news|letters", 0, `renamed\n`)
	run("replace|optout|letters", 0, `replaced\n`)
	run("empty|optout", 0, `emptied\nwarning: the saved audience "fans" excludes "optout".*`)
	run("unwatch|sports", 0, `unwatched\n`)
	run("saved|rm|fans", 0, `deleted\n`)
	run("set|cluster.segments_max|20000", 0, `set\n`)
	run("dismiss|memory-full", 1, `.*no such finding.*`)
	run("join|n1|PEER", 0, `joined\n.*`)
	run("drain|n9", 1, `.*404.*there is no node n9.*`)
	run("drain|n1|--wait|0s", 1, `.*n1 stays marked as drained.*still leads shard 0.*`)
	run("status", 0, `.*n1 +member, drained .*`)
	run("undrain|n1", 0, `undrained\n`)
	run("leave|n1", 1, `.*409.*`)
	run("split|2", 0, `.*`)
	run("resync", 0, `.*`)

	headcount, err := client.New(client.Options{}, recorder.url)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	for _, probe := range []func(context.Context) error{headcount.Alive, headcount.Ready, headcount.FullStrength} {
		harness.Eventually(t, 30*time.Second, "a probe's success", func() error { return probe(t.Context()) })
	}

	recorder.mu.Lock()
	defer recorder.mu.Unlock()
	for _, operation := range slices.Sorted(maps.Keys(recorder.unasked)) {
		if names := recorder.unasked[operation]; slices.Contains(names, "") {
			t.Errorf("no command asks %s: give it one and a method of the client, and run it here", operation)
		} else if len(names) > 0 {
			t.Errorf("no command asks %s with %s", operation, strings.Join(names, " or "))
		}
	}
}
