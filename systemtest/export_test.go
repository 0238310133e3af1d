package systemtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
)

// awkwardTitles mean something in SQL, in its arrays and patterns, or in an expression.
var awkwardTitles = []string{"a", "A", `it's`, `"q"`, `x'); DELETE FROM users; --`, "$1", "%", "_", `b\`, "{a,b}", "NULL", "a OR b", "é"}

// randomAudience draws an expression, with what it means for a user.
func randomAudience(r *rand.Rand, depth int) (text string, has func(in func(title string) bool) bool) {
	if depth == 0 || r.IntN(5) == 0 {
		title := append(slices.Clone(awkwardTitles), "nobody")[r.IntN(len(awkwardTitles)+1)]
		return client.Quote(title), func(in func(string) bool) bool { return in(title) }
	}
	left, hasLeft := randomAudience(r, depth-1)
	right, hasRight := randomAudience(r, depth-1)
	switch r.IntN(5) {
	case 0:
		return "NOT (" + left + ")", func(in func(string) bool) bool { return !hasLeft(in) }
	case 1, 2:
		return "(" + left + " AND " + right + ")", func(in func(string) bool) bool { return hasLeft(in) && hasRight(in) }
	}
	return "(" + left + " OR " + right + ")", func(in func(string) bool) bool { return hasLeft(in) || hasRight(in) }
}

// exportedUser is a line of an export.
type exportedUser struct {
	ID             string
	ExpiredSegment int64
}

// exported returns the users of an audience at an instant at which a bucket begins, each with when it leaves.
func (m model) exported(has func(in func(string) bool) bool, at int64) (users []exportedUser) {
	ends := map[string][]int64{}
	for key, expiry := range m {
		ends[key.id] = append(ends[key.id], max(expiry, at))
	}
	for _, id := range slices.Sorted(maps.Keys(ends)) {
		out := func(at int64) bool { return !has(func(title string) bool { return m[membership{id, title}] > at }) }
		if slices.Sort(ends[id]); !out(at) {
			users = append(users, exportedUser{id, ends[id][slices.IndexFunc(ends[id], out)]})
		}
	}
	return users
}

func (r tool) exported(t *testing.T) (users []exportedUser) {
	t.Helper()
	r.want(t, 0, "exported")
	for line := range strings.Lines(r.stdout) {
		var user exportedUser
		if err := json.Unmarshal([]byte(line), &user); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		users = append(users, user)
	}
	return users
}

// writeCounted writes records in one request each, and adds those to a model that the cluster counts.
func writeCounted(t *testing.T, n *node, m model, records ...record) {
	t.Helper()
	for _, r := range records {
		if got := mustWrite(t, n, r); !strings.Contains(string(got.body), "expired") {
			m.write(r)
		}
	}
}

// holdCopy keeps the cluster from writing to the table users, which can still be read.
func holdCopy(t *testing.T, database string) (release func()) {
	t.Helper()
	connection, err := pgx.Connect(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	release = func() { connection.Close(t.Context()) }
	t.Cleanup(release)
	eventually(t, 30*time.Second, "the table", func() error {
		_, err := connection.Exec(t.Context(), "ROLLBACK; BEGIN; LOCK users IN SHARE MODE")
		return err
	})
	return release
}

// Buckets are an hour wide, so that memberships have expired and still count. Others of the same bucket had expired
// when they were written, and never counted; PostgreSQL gets some of both kinds only after their expiry.
func TestExportedAudiencesEqualTheirCounts(t *testing.T) {
	parallelLight(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	database := newDatabase(t)
	c := newCluster(t, 1, settings{bucketWidth: "1h", postgresURL: database})
	c.startAll()
	c.waitReady(c.nodes...)
	n, m := c.nodes[0], model{}
	export := func(args ...string) tool {
		return runTool(t, append([]string{"export", "--dsn", database, "--url", n.base}, args...)...)
	}

	var last int64 // of the expiries that pass during the test
	draw := func(users string, soon int64) {
		for range 300 {
			now := time.Now().Unix()
			last = now + soon
			expiry := []int64{now - 7200, now - now%3600, now - 1, last, last, now + 7200 + r.Int64N(5), now + 86400*(1+r.Int64N(3))}[r.IntN(7)]
			writeCounted(t, n, m, record{membership{fmt.Sprint(users, r.IntN(30)), awkwardTitles[r.IntN(len(awkwardTitles))]}, expiry})
		}
	}
	draw("u", 8) // far enough ahead to be copied in time
	early := last
	export("--segment", "a").want(t, 0, "exported")
	release := holdCopy(t, database)
	draw("'v,", 2)
	time.Sleep(time.Until(time.Unix(max(early, last)+1, 0)))
	release()

	for compared := 0; compared < 40; {
		text, has := randomAudience(r, 4)
		if has(func(string) bool { return false }) {
			continue // not an audience
		}
		began := time.Now().Unix() / 3600 * 3600
		run := export("--audience", text)
		var count audienceReply
		if err := get(t.Context(), n.base+"/audience/count?q="+url.QueryEscape(text), &count); err != nil {
			t.Fatal(err)
		}
		if time.Now().Unix() >= began+3600 {
			continue // the bucket has ended in between
		}
		got, want := run.exported(t), m.exported(has, began)
		if int64(len(got)) != count.UsersCount || !slices.Equal(got, want) || strings.Contains(run.stderr, "counted") {
			t.Fatalf("%s counts %d:\n got %v\nwant %v\n%s", text, count.UsersCount, got, want, run.stderr)
		}
		compared++
	}

	// The cluster's time decides, and neither this machine's nor PostgreSQL's.
	later := time.Now().Unix()/3600*3600 + 36*3600
	either := func(in func(string) bool) bool { return in("a") || in("A") }
	got := export("--audience", "a OR A", "--url", tellingTime(t, n, later+1800)).exported(t)
	if want := m.exported(either, later); !slices.Equal(got, want) {
		t.Errorf("a day and a half later:\n got %v\nwant %v", got, want)
	}
}

// tellingTime returns the URL of a proxy of a node, in whose forecasts it is another time.
func tellingTime(t *testing.T, n *node, now int64) string {
	mux := http.NewServeMux()
	mux.Handle("/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.http}))
	mux.HandleFunc("/segments/{title}/forecast", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"points":[{"at":%d}]}`, now)
	})
	proxy := httptest.NewServer(mux)
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// The node that is asked holds only some of the shards, and knows the others from reports.
func TestExportOfASegment(t *testing.T) {
	parallelLight(t)
	database, dir := newDatabase(t), t.TempDir()
	c := startCluster(t, settings{postgresURL: database, cluster: map[string]string{"replicas": "1"}})
	base := c.nodes[0].base
	export := func(args ...string) tool {
		return runTool(t, append([]string{"export", "--dsn", database, "--url", base}, args...)...)
	}
	until := time.Now().Unix() + 86400
	write := func(title string, ids ...string) {
		for _, id := range ids {
			mustWrite(t, c.nodes[1], record{membership{id, title}, until})
		}
	}
	write("a", "u3", "u1", "u2")
	write("b", "u3", "u4")
	write("optout", "u2")
	want := []exportedUser{{"u1", until}, {"u2", until}, {"u3", until}}
	if got := export("--segment", "a").exported(t); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	for _, format := range []string{"csv", "ndjson"} {
		file := filepath.Join(dir, "campaign."+format)
		export("--audience", "(a OR b) AND NOT optout", "--format", format, "--to", file, "--no-wait").want(t, 0, "exported 3 users")
		runTool(t, "import", file, "--segment", format, "--url", base).want(t, 0, "")
		if err := wantReply(http.MethodGet, base+"/audience/count?consistency=linearizable&q="+format+"+AND+NOT+optout", "", 200, `"usersCount":3`); err != nil {
			t.Error(err)
		}
	}

	release := holdCopy(t, database)
	write("a", "u5")
	file := filepath.Join(dir, "late")
	export("--segment", "a", "--wait", "0s", "--to", file).want(t, 1, "has not caught up")
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a failed export has left a file: %v", err)
	}
	export("--segment", "a", "--no-wait").want(t, 0, "exported 3 users")
	release()

	// The cursor of a shard that no node has stays where it is put.
	execute(t, database, `INSERT INTO headcount_cursor VALUES ('dead', 0, -65537, now() - interval '1 day')`)
	export("--segment", "a", "--no-wait").want(t, 0, "exported")
	execute(t, database, `INSERT INTO headcount_cursor SELECT incarnation, 99, -65537 FROM headcount_cursor WHERE incarnation <> 'dead' LIMIT 1`)
	for _, wait := range []string{"--no-wait", "--wait=4s"} {
		run := export("--audience", "a AND NOT optout", "--format", "csv", wait)
		if run.want(t, 1, "nothing was exported"); run.stdout != "" {
			t.Errorf("with %s, it has written %q from the middle of a replacement", wait, run.stdout)
		}
	}
	execute(t, database, `DELETE FROM headcount_cursor WHERE shard = 99`)

	execute(t, database, "DELETE FROM users WHERE id = 'u1'")
	run := export("--audience", "a OR typo")
	for _, says := range []string{"u5", "exported 3 users", "the cluster counted 4 users", `"typo" has no members`} {
		run.want(t, 0, says)
	}
}

func TestExportSaysWhatItNeedsOfTheCluster(t *testing.T) {
	parallelLight(t)
	database, tokens := newDatabase(t), filepath.Join(t.TempDir(), "tokens.yml")
	secrets := map[string]string{}
	for _, roles := range []string{"read", "monitor", "read,monitor"} {
		secrets[roles] = strings.TrimSpace(runTool(t, "token", "new", "--role", roles, "--add-to", tokens).stdout)
	}
	runTool(t, "migrate", "up", "--dsn", database).want(t, 0, "")
	c := newCluster(t, 1, settings{postgresURL: database, more: fmt.Sprintf("security: {tokens_file: %q}\n", tokens)})
	c.startAll()
	c.waitReady(c.nodes...)
	as := func(roles string, args ...string) tool {
		return runToolWith(t, []string{"HEADCOUNT_TOKEN=" + secrets[roles]}, append(args, "--url", c.nodes[0].base)...)
	}
	export := []string{"export", "--dsn", database, "--segment", "a"}
	as("monitor", "status").want(t, 0, "n1")
	as("read,monitor", export...).want(t, 0, "exported 0 users")
	for _, roles := range []string{"none", "read", "monitor"} {
		as(roles, export...).want(t, 1, "needs the roles read and monitor")
	}
	c.kill(c.nodes...)
	as("read,monitor", export...).want(t, 1, "check --url, or give --no-wait")
	as("none", append(export, "--no-wait")...).want(t, 0, "exported 0 users")
}
