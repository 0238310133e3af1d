package systemtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

func TestOrderedRecordsGiveTheSameMembersEverywhere(t *testing.T) {
	harness.ParallelLight(t)
	database, seed := postgres.NewDatabase(t), chaosSeed(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1, PostgresURL: database, More: follow.Allowed})
	follow.Watch(t, c.Nodes[0], "cart")
	feed := follow.StartReader(t, c.Nodes, seed)
	headcount, err := client.New(client.Options{RetriesMax: 100}, harness.Bases(c.Nodes)...)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()

	random, expiry := rand.New(rand.NewPCG(seed, 0)), client.At(time.Now().Add(24*time.Hour))
	var arrivals []client.Change
	members := map[string]bool{}
	for number := range int64(4000) {
		change := client.Change{Membership: client.Membership{ID: fmt.Sprint("u", random.IntN(500)), Segment: "cart", Expiry: expiry}, Order: client.Sequence(number)}
		if change.Remove = random.IntN(2) == 0; change.Remove {
			delete(members, change.ID)
		} else {
			members[change.ID] = true
		}
		arrivals = append(arrivals, slices.Repeat([]client.Change{change}, 1+random.IntN(2))...)
	}
	random.Shuffle(len(arrivals), func(a, b int) { arrivals[a], arrivals[b] = arrivals[b], arrivals[a] })
	between := []func(){
		func() { c.Restart(c.LeaderOf(0)) },
		func() { beginSplit(t, c.Nodes[0], 2) },
		func() { harness.WaitPlaced(t, c.Nodes, 2) },
		func() { c.Kill(c.Nodes...); c.StartAll() },
		func() {},
	}
	for some := range slices.Chunk(arrivals, len(arrivals)/len(between)+1) {
		for _, change := range some[:50] {
			if _, err := headcount.Write(t.Context(), change); err != nil {
				t.Fatal(err)
			}
		}
		if result, err := headcount.WriteAll(t.Context(), slices.Values(some[50:])); err != nil || result.Superseded == 0 {
			t.Fatal(result, err)
		}
		between[0]()
		between = between[1:]
		c.WaitReady(c.Nodes...)
	}

	workload.VerifySettled(t, c.Nodes, true)
	listed, _, err := headcount.Members(t.Context(), "cart", client.Linearizable())
	if want := slices.Sorted(maps.Keys(members)); err != nil || !slices.Equal(listed, want) {
		t.Errorf("PostgreSQL has %v (%v), want %v", listed, err, want)
	}
	harness.Command(t, "verify", "--url", c.Nodes[0].Base, "--dsn", database).Want(t, 0, "1 equal, 0 different")
	harness.Eventually(t, time.Minute, "the feed", func() error { return feed.Compare(t.Context(), c.Nodes[0], "cart") })
}

func TestOrderByOfTheAPIAndTheImport(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 1, harness.Settings{Shards: 1, More: "write: {order_window: 20s}\n"})
	n := c.Nodes[0]
	c.Start(n)
	c.WaitReady(n)
	post := func(query, body string, status int, words string) error {
		return harness.WantReply(http.MethodPost, n.Base+"/users?order_by="+query, body, status, words)
	}
	harness.Eventually(t, time.Minute, "the first ordered write", func() error {
		return post("at", `{"ID":"ann","segment":"cart","remove":true,"at":"2027-12-28T13:20:00.5Z"}`, 200, "absent")
	})
	for _, c := range []struct {
		query, body string
		status      int
		words       string
	}{
		{"at", `{"ID":"ann","segment":"cart","at":1830000000.25}`, 200, "superseded"},
		{"%61t", `[{"ID":"ann","segments":["cart","news"],"at":"1830000000"}]`, 200, `"superseded":1,"rejected":0`},
		{"at", `{"ID":"ann","segment":"cart"}`, 400, "the value for order_by is missing"},
		{"at", `{"ID":"ann","segment":"cart","at":-1}`, 400, "must be a whole number"},
		{"at", `{"ID":"ann","segment":"cart","at":1,"at":2}`, 400, "given twice"},
		{"expiredSegment", `{"ID":"ann","segment":"cart","expiredSegment":1830000000}`, 400, "another meaning"},
		{"", `{"ID":"ann","segment":"cart"}`, 400, "order_by is empty"},
		{"at", `[{"ID":"bob","segment":"news","at":1}` + strings.Repeat(`,{"ID":"","segment":"secret","at":1}`, 99) + "]", 200, `"rejected":99`},
	} {
		if err := post(c.query, c.body, c.status, c.words); err != nil {
			t.Error(err)
		}
	}
	for name, text := range map[string]string{
		"a.csv":    "id,segment,remove,seen\nbo,a.csv,true,2027-12-28 13:20:00.2\nbo,a.csv,false,2027-12-28 13:20:00.1\n",
		"a.ndjson": `{"ID":"bo","segment":"a","remove":true,"seen":2}` + "\n" + `{"ID":"bo","segment":"a","seen":1}`,
	} {
		path := harness.WriteInput(t, name, text)
		harness.Command(t, "import", "--url", n.Base, "--expires-in", "1d", "--order-by", "seen", path).Want(t, 0, "left out 1 record that newer")
		harness.Command(t, "import", "--expires-in", "1d", "--order-by", "seen", "--dry-run", path).Want(t, 0, "ends, with the order ")
		harness.Command(t, "import", "--url", n.Base, "--expires-in", "1d", "--order-by", "sen", path).Want(t, 1, `"sen"`)
		harness.Command(t, "import", "--url", n.Base, "--expires-in", "1d", "--order-by", "segment", "--dry-run", path).Want(t, 1, "cannot give the order too")
	}

	if f := c.AwaitFinding(finding.RecordsRejected, n.ID); !strings.Contains(f.Message, "102 of the") || !strings.Contains(f.Message, "cause id") {
		t.Errorf("the finding is %+v", f)
	}
	if log := harness.ReadText(t, n.Log); !strings.Contains(log, "records were rejected") || strings.Contains(log, "secret") {
		t.Errorf("the log is %s", log)
	}
	for _, line := range []string{`rejected_total{cause="id"} 99`, `rejected_total{cause="order"} 3`, `order_values{shard="0"} 0`} {
		harness.Eventually(t, 2*time.Minute, line, func() error { return harness.WantReply(http.MethodGet, n.Base+"/metrics", "", 200, line+"\n") })
	}
}

// The configuration comes from the manual. One record is bad, and the leader is killed.
func TestSyslogNgOfTheManual(t *testing.T) {
	program := harness.Installed(t, "syslog-ng")
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1})
	events := []string{`{"ID":""}`}
	for user := range 1000 {
		events = append(events, fmt.Sprintf(`{"ID":"u%d","segment":"cart","expiresIn":"1d","eventTime":%d}`, user, len(events)))
		if user%2 == 1 {
			events = append(events, fmt.Sprintf(`{"ID":"u%d","segment":"cart","remove":true,"eventTime":%d}`, user/2, len(events)))
		}
	}
	config := regexp.MustCompile("(?s)@version.*?\n```").FindString(harness.ReadText(t, "..", "docs", "API.md"))
	config = strings.NewReplacer("```", "", "/var/log/segments.ndjson", harness.WriteInput(t, "events", strings.Join(events, "\n")+"\n"),
		"http://n1:8000", c.Nodes[0].Base, "http://n2:8000", c.Nodes[1].Base, "http://n3:8000", c.Nodes[2].Base).Replace(config)
	dir, leader := t.TempDir(), c.LeaderOf(0)
	log := filepath.Join(dir, "log")
	shipper := harness.StartProgram(t, program, "syslog-ng", log, log, "-Fe", "--no-caps", "-f", harness.WriteInput(t, "conf", config),
		"-R", filepath.Join(dir, "state"), "-p", filepath.Join(dir, "pid"), "-c", filepath.Join(dir, "ctl"))
	defer harness.ReportLog(t, "syslog-ng", log)
	defer shipper.Kill()
	c.Restart(leader)
	for _, words := range []string{`order_values{shard="0"} 1000`, `memberships{shard="0"} 500`} {
		harness.Eventually(t, 2*time.Minute, words, func() error { return harness.WantReply(http.MethodGet, leader.Base+"/metrics", "", 200, words+"\n") })
	}
}

func TestRepliesWarnOfTitlesThatAreNoSegments(t *testing.T) {
	harness.ParallelLight(t)
	n := harness.StartOneNode(t, harness.Settings{Shards: 1, PostgresURL: postgres.NewDatabase(t), More: follow.Allowed})
	harness.Command(t, "put", "--url", n.Base, "ann", "buyers").Want(t, 0, "created")
	for _, c := range []struct {
		method, path, body string
		status             int
		words              string
	}{
		{"PUT", "/audiences/blocked", `{"q":"buyers AND optuot"}`, 0, `"warning":"the segment \"optuot\" has no members"}`},
		{"PUT", "/segments/blocked/watch", "", 0, "is a saved audience"},
		{"POST", "/audience/users?consistency=linearizable", `{"q":"buyers AND NOT blocked"}`, 409, "is a saved audience"},
		{"GET", "/segments/buyers/users?consistency=linearizable", "", 200, `"next":null}`},
	} {
		harness.Eventually(t, 20*time.Second, c.path, func() error { return harness.WantReply(c.method, n.Base+c.path, c.body, c.status, c.words) })
	}
	harness.Command(t, "import", "--url", n.Base, "--segment", "seen", "--header", "id,expiry", harness.WriteInput(t, "scores", "ann\t1700000000\n")).Want(t, 1, "all memberships had expired")
}
