package systemtest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// importList imports the users prefix0, prefix1, … into a segment.
func importList(t *testing.T, urls, segment, prefix string, users int, options ...string) harness.Result {
	t.Helper()
	return harness.Command(t, append([]string{"import", "--url", urls, "--segment", segment, "--expires-in", "30d", writeList(t, prefix+"%d", users)}, options...)...)
}

func writeList(t *testing.T, format string, users int) (path string) {
	text := []byte("id\n")
	for i := range users {
		text = fmt.Appendf(text, format+"\n", i)
	}
	return harness.WriteInput(t, "list.csv", string(text))
}

// waitCopied waits until PostgreSQL has all that was acknowledged, which takes long for large lists.
func waitCopied(t *testing.T, n *harness.Node) {
	t.Helper()
	harness.Eventually(t, 15*time.Minute, "an empty outbox", func() error {
		view, err := harness.GetCluster(t.Context(), n.Base)
		for _, shard := range view.Shards {
			if shard.Leader == "" || shard.OutboxRows > 0 {
				return fmt.Errorf("%+v", shard)
			}
		}
		return err
	})
}

// TestWholeLists empties a segment of HEADCOUNT_SYSTEMTEST_MEMBERS under load, and replaces another. A leader is
// killed after each, while PostgreSQL follows.
func TestWholeLists(t *testing.T) {
	harness.ParallelHeavy(t)
	members, err := strconv.Atoi(harness.Getenv("HEADCOUNT_SYSTEMTEST_MEMBERS", "60000"))
	if err != nil {
		t.Fatal(err)
	}
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	urls := strings.Join(harness.Bases(c.Nodes), ",")
	importList(t, urls, "large", "large", members).Want(t, 0, "created")
	importList(t, urls, "list", "old", members/5).Want(t, 0, "created")
	importList(t, urls, "draft", "new", members/4).Want(t, 0, "created")
	waitCopied(t, c.Nodes[0])

	load := workload.Start(t, harness.Bases(c.Nodes), workload.Light(t))
	for _, step := range []struct {
		command, title string
		count          int
	}{{"empty large", "large", 0}, {"replace list draft", "list", members / 4}} {
		harness.Command(t, append(strings.Fields(step.command), "--url", urls)...).Want(t, 0, "ed\n")
		began := time.Now()
		for _, n := range c.Nodes {
			harness.Eventually(t, 10*time.Second, "the new count", func() error {
				return harness.WantReply("GET", n.Base+"/segments/"+step.title+"/count", "", 200, fmt.Sprintf(":%d}", step.count))
			})
		}
		t.Logf("%s: all nodes count right %v after the reply", step.command, time.Since(began))
		leader := c.LeaderOf(0)
		c.Kill(leader)
		c.Start(leader)
		c.WaitReady(c.Nodes...)
	}
	want := load.Finish().Model
	waitCopied(t, c.Nodes[0])
	rows, err := workload.ReadTable(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	for i := range members / 4 {
		want[workload.Membership{ID: fmt.Sprint("new", i), Segment: "list"}] = rows[workload.Membership{ID: "new0", Segment: "list"}] // one import, one expiry
	}
	workload.Verify(t, c.Nodes, want, 60, database)
}

func TestListsByCommands(t *testing.T) {
	harness.ParallelLight(t)
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	base := c.Nodes[0].Base
	headcount := func(args ...string) harness.Result { return harness.Command(t, append(args, "--url", base)...) }
	wantOnly := func(users int) {
		t.Helper()
		if err := harness.WantReply("GET", base+"/segments/count?consistency=linearizable", "", 200, fmt.Sprintf(`[{"title":"vip","usersCount":%d}]`, users)); err != nil {
			t.Fatal(err)
		}
	}
	importList(t, base, "vip", "old", 30).Want(t, 0, "30 created")
	importList(t, base, "vip", "u", 20, "--replace").Want(t, 0, `replaced "vip"`)
	wantOnly(20)
	headcount("import", "--replace", harness.WriteInput(t, "bad.csv", "id,segment,expiry\nu1,vip,\nu2,vip,soon\n"), "--expires-in", "1d").Want(t, 1, "nothing was replaced")
	headcount("import", "--replace", harness.WriteInput(t, "old.csv", "id,segment,expiry\nu1,vip,\nu2,zoo,1700000000\n"), "--expires-in", "1d").Want(t, 1, `no members in "zoo"`)
	headcount("replace", "vip", "misspelt").Want(t, 1, "404")
	wantOnly(20)

	headcount("rm", "u0", "--suppress", "90d").Want(t, 0, "erased")
	c.Kill(c.Nodes...)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	headcount("put", "u0", "vip").Want(t, 0, "suppressed")
	importList(t, base, "vip", "u", 20).Want(t, 0, "left out 1 record")
	wantOnly(19)

	changes := "id,remove\n" + strings.Repeat("u1,true\nu1,\nu2,\nu2,true\n", 10_000)
	headcount("import", "--segment", "vip", "--expires-in", "1d", harness.WriteInput(t, "changes.csv", changes)).Want(t, 0, "ended 20000 memberships")
	wantOnly(18)
	headcount("verify", "--dsn", database).Want(t, 0, "1 equal, 0 different")
}
