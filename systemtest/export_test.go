package systemtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// awkwardTitles mean something in SQL, in its arrays and patterns, or in an expression.
var awkwardTitles = []string{"a", "A", `it's`, `"q"`, `x'); DELETE FROM users; --`, "$1", "%", "_", `b\`, "{a,b}", "NULL", "a OR b", "é"}

// randomAudience draws an expression, with what it means for a user.
func randomAudience(r *rand.Rand, titles []string, depth int) (text string, has func(in func(title string) bool) bool) {
	if depth == 0 || r.IntN(5) == 0 {
		title := append(slices.Clone(titles), "nobody")[r.IntN(len(titles)+1)]
		return client.Quote(title), func(in func(string) bool) bool { return in(title) }
	}
	left, hasLeft := randomAudience(r, titles, depth-1)
	right, hasRight := randomAudience(r, titles, depth-1)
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

// exportOf returns the users of an audience at an instant at which a bucket begins, each with when it leaves.
func exportOf(m workload.Model, has func(in func(string) bool) bool, at int64) (users []exportedUser) {
	ends := map[string][]int64{}
	for key, expiry := range m {
		ends[key.ID] = append(ends[key.ID], max(expiry, at))
	}
	for _, id := range slices.Sorted(maps.Keys(ends)) {
		out := func(at int64) bool {
			return !has(func(title string) bool { return m[workload.Membership{ID: id, Segment: title}] > at })
		}
		if slices.Sort(ends[id]); !out(at) {
			users = append(users, exportedUser{id, ends[id][slices.IndexFunc(ends[id], out)]})
		}
	}
	return users
}

func exportedBy(r harness.Result, t *testing.T) (users []exportedUser) {
	t.Helper()
	r.Want(t, 0, "exported")
	for line := range strings.Lines(r.Stdout) {
		var user exportedUser
		if err := json.Unmarshal([]byte(line), &user); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		users = append(users, user)
	}
	return users
}

// writeCounted writes records in one request each, and adds those to a model that the cluster counts.
func writeCounted(t *testing.T, n *harness.Node, m workload.Model, records ...workload.Record) {
	t.Helper()
	for _, r := range records {
		if got := workload.MustWrite(t, n, r); !strings.Contains(string(got.Body), "expired") {
			m.Write(r)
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
	harness.Eventually(t, 30*time.Second, "the table", func() error {
		_, err := connection.Exec(t.Context(), "ROLLBACK; BEGIN; LOCK users IN SHARE MODE")
		return err
	})
	return release
}

// Buckets are an hour wide, so that memberships have expired and still count. Others of the same bucket had expired
// when they were written, and never counted; PostgreSQL gets some of both kinds only after their expiry.
func TestExportedAudiencesEqualTheirCounts(t *testing.T) {
	harness.ParallelLight(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	database := postgres.NewDatabase(t)
	c := harness.NewCluster(t, 1, harness.Settings{BucketWidth: "1h", PostgresURL: database})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	n, m := c.Nodes[0], workload.Model{}
	export := func(args ...string) harness.Result {
		return harness.Command(t, append([]string{"export", "--dsn", database, "--url", n.Base}, args...)...)
	}

	var last int64 // of the expiries that pass during the test
	draw := func(users string, soon int64) {
		for range 300 {
			now := time.Now().Unix()
			last = now + soon
			expiry := []int64{now - 7200, now - now%3600, now - 1, last, last, now + 7200 + r.Int64N(5), now + 86400*(1+r.Int64N(3))}[r.IntN(7)]
			writeCounted(t, n, m, workload.NewRecord(fmt.Sprint(users, r.IntN(30)), awkwardTitles[r.IntN(len(awkwardTitles))], expiry))
		}
	}
	draw("u", 8) // far enough ahead to be copied in time
	early := last
	export("--segment", "a").Want(t, 0, "exported")
	release := holdCopy(t, database)
	draw("'v,", 2)
	time.Sleep(time.Until(time.Unix(max(early, last)+1, 0)))
	release()

	for compared := 0; compared < 40; {
		text, has := randomAudience(r, awkwardTitles, 4)
		if has(func(string) bool { return false }) {
			continue // not an audience
		}
		began := time.Now().Unix() / 3600 * 3600
		run := export("--audience", text, "--allow-empty-exclusions")
		var count audienceReply
		if err := harness.Get(t.Context(), n.Base+"/audience/count?q="+url.QueryEscape(text), &count); err != nil {
			t.Fatal(err)
		}
		if time.Now().Unix() >= began+3600 {
			continue // the bucket has ended in between
		}
		got, want := exportedBy(run, t), exportOf(m, has, began)
		if int64(len(got)) != count.UsersCount || !slices.Equal(got, want) {
			t.Fatalf("%s counts %d:\n got %v\nwant %v\n%s", text, count.UsersCount, got, want, run.Stderr)
		}
		compared++
	}

	// The cluster's time decides, and neither this machine's nor PostgreSQL's.
	later := time.Now().Unix()/3600*3600 + 36*3600
	either := func(in func(string) bool) bool { return in("a") || in("A") }
	got := exportedBy(export("--audience", "a OR A", "--url", tellingTime(t, n, later+1800)), t)
	if want := exportOf(m, either, later); !slices.Equal(got, want) {
		t.Errorf("a day and a half later:\n got %v\nwant %v", got, want)
	}
}

// tellingTime returns the URL of a proxy of a node, in whose forecasts it is another time.
func tellingTime(t *testing.T, n *harness.Node, now int64) string {
	mux := http.NewServeMux()
	mux.Handle("/", forwardTo(n))
	mux.HandleFunc("/segments/{title}/forecast", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"points":[{"at":%d}]}`, now)
	})
	proxy := httptest.NewServer(mux)
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// The node that is asked holds only some of the shards, and knows the others from reports.
func TestExportOfASegment(t *testing.T) {
	harness.ParallelLight(t)
	database, dir := postgres.NewDatabase(t), t.TempDir()
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database, Cluster: map[string]string{"replicas": "1"}})
	base := c.Nodes[0].Base
	export := func(args ...string) harness.Result {
		return harness.Command(t, append([]string{"export", "--dsn", database, "--url", base}, args...)...)
	}
	until := time.Now().Unix() + 86400
	write := func(title string, ids ...string) {
		for _, id := range ids {
			workload.MustWrite(t, c.Nodes[1], workload.NewRecord(id, title, until))
		}
	}
	write("a", "u3", "u1", "u2")
	write("b", "u3", "u4")
	write("optout", "u2")
	want := []exportedUser{{"u1", until}, {"u2", until}, {"u3", until}}
	if got := exportedBy(export("--segment", "a"), t); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	for _, format := range []string{"csv", "ndjson"} {
		file := filepath.Join(dir, "campaign."+format)
		export("--audience", "(a OR b) AND NOT optout", "--format", format, "--to", file, "--no-wait").Want(t, 0, "exported 3 users")
		harness.Command(t, "import", file, "--segment", format, "--url", base).Want(t, 0, "")
		if err := harness.WantReply(http.MethodGet, base+"/audience/count?consistency=linearizable&q="+format+"+AND+NOT+optout", "", 200, `"usersCount":3`); err != nil {
			t.Error(err)
		}
	}

	release := holdCopy(t, database)
	write("a", "u5")
	file := filepath.Join(dir, "late")
	export("--segment", "a", "--wait", "0s", "--to", file).Want(t, 1, "has not caught up")
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a failed export has left a file: %v", err)
	}
	export("--segment", "a", "--no-wait").Want(t, 0, "exported 3 users")
	release()

	// The cursor of a shard that no node has stays where it is put.
	postgres.Execute(t, database, `INSERT INTO headcount_cursor VALUES ('dead', 0, -65537, now() - interval '1 day')`)
	export("--segment", "a", "--no-wait").Want(t, 0, "exported")
	postgres.Execute(t, database, `INSERT INTO headcount_cursor SELECT incarnation, 99, -65537 FROM headcount_cursor WHERE incarnation <> 'dead' LIMIT 1`)
	for _, wait := range []string{"--no-wait", "--wait=4s"} {
		run := export("--audience", "a AND NOT optout", "--format", "csv", wait)
		if run.Want(t, 1, "nothing was exported"); run.Stdout != "" {
			t.Errorf("with %s, it has written %q from the middle of a replacement", wait, run.Stdout)
		}
	}
	postgres.Execute(t, database, `DELETE FROM headcount_cursor WHERE shard = 99`)

	postgres.Execute(t, database, "DELETE FROM users WHERE id = 'u1'")
	export("--audience", "a OR typo").Want(t, 1, "may lack members")
	run := export("--audience", "a OR typo", "--allow-incomplete")
	for _, says := range []string{"u5", "exported 3 users", "may lack members", `"typo" has no members`} {
		run.Want(t, 0, says)
	}
}

func TestExportSaysWhatItNeedsOfTheCluster(t *testing.T) {
	harness.ParallelLight(t)
	database, tokens := postgres.NewDatabase(t), filepath.Join(t.TempDir(), "tokens.yml")
	secrets := map[string]string{}
	for _, roles := range []string{"read", "monitor", "read,monitor"} {
		secrets[roles] = strings.TrimSpace(harness.Command(t, "token", "new", "--role", roles, "--add-to", tokens).Stdout)
	}
	harness.Command(t, "migrate", "up", "--dsn", database).Want(t, 0, "")
	c := harness.NewCluster(t, 1, harness.Settings{PostgresURL: database, More: fmt.Sprintf("security: {tokens_file: %q}\n", tokens)})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	as := func(roles string, args ...string) harness.Result {
		return harness.CommandWith(t, []string{"HEADCOUNT_TOKEN=" + secrets[roles]}, append(args, "--url", c.Nodes[0].Base)...)
	}
	export := []string{"export", "--dsn", database, "--segment", "a"}
	as("monitor", "status").Want(t, 0, "n1")
	as("read,monitor", export...).Want(t, 0, "exported 0 users")
	for _, roles := range []string{"none", "read", "monitor"} {
		as(roles, export...).Want(t, 1, "needs the roles read and monitor")
	}
	c.Kill(c.Nodes...)
	as("read,monitor", export...).Want(t, 1, "check --url, or give --no-wait")
	as("none", append(export, "--no-wait")...).Want(t, 0, "exported 0 users")
}
