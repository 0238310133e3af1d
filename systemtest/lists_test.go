package systemtest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// importList imports the users prefix0, prefix1, … into a segment.
func importList(t *testing.T, urls, segment, prefix string, users int, options ...string) tool {
	t.Helper()
	return runTool(t, append([]string{"import", "--url", urls, "--segment", segment, "--expires-in", "30d", writeList(t, prefix+"%d", users)}, options...)...)
}

func writeList(t *testing.T, format string, users int) (path string) {
	text := []byte("id\n")
	for i := range users {
		text = fmt.Appendf(text, format+"\n", i)
	}
	return writeInput(t, "list.csv", string(text))
}

// waitCopied waits until PostgreSQL has all that was acknowledged, which takes long for large lists.
func waitCopied(t *testing.T, n *node) {
	t.Helper()
	eventually(t, 15*time.Minute, "an empty outbox", func() error {
		view, err := getCluster(t.Context(), n.base)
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
	parallelHeavy(t)
	members, err := strconv.Atoi(environment("HEADCOUNT_SYSTEMTEST_MEMBERS", "60000"))
	if err != nil {
		t.Fatal(err)
	}
	database := newDatabase(t)
	c := startCluster(t, settings{postgresURL: database})
	urls := strings.Join(bases(c.nodes), ",")
	importList(t, urls, "large", "large", members).want(t, 0, "created")
	importList(t, urls, "list", "old", members/5).want(t, 0, "created")
	importList(t, urls, "draft", "new", members/4).want(t, 0, "created")
	waitCopied(t, c.nodes[0])

	load := startLoad(t, bases(c.nodes), lightLoad(t))
	for _, step := range []struct {
		command, title string
		count          int
	}{{"empty large", "large", 0}, {"replace list draft", "list", members / 4}} {
		runTool(t, append(strings.Fields(step.command), "--url", urls)...).want(t, 0, "ed\n")
		began := time.Now()
		for _, n := range c.nodes {
			eventually(t, 10*time.Second, "the new count", func() error {
				return wantReply("GET", n.base+"/segments/"+step.title+"/count", "", 200, fmt.Sprintf(":%d}", step.count))
			})
		}
		t.Logf("%s: all nodes count right %v after the reply", step.command, time.Since(began))
		leader := c.leaderOf(0)
		c.kill(leader)
		c.start(leader)
		c.waitReady(c.nodes...)
	}
	want := load.finish().model
	waitCopied(t, c.nodes[0])
	rows, err := readTable(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	for i := range members / 4 {
		want[membership{fmt.Sprint("new", i), "list"}] = rows[membership{"new0", "list"}] // one import, one expiry
	}
	verify(t, c.nodes, want, 60, database)
}

func TestListsByCommands(t *testing.T) {
	parallelLight(t)
	database := newDatabase(t)
	c := startCluster(t, settings{postgresURL: database})
	base := c.nodes[0].base
	headcount := func(args ...string) tool { return runTool(t, append(args, "--url", base)...) }
	wantOnly := func(users int) {
		t.Helper()
		if err := wantReply("GET", base+"/segments/count?consistency=linearizable", "", 200, fmt.Sprintf(`[{"title":"vip","usersCount":%d}]`, users)); err != nil {
			t.Fatal(err)
		}
	}
	importList(t, base, "vip", "old", 30).want(t, 0, "30 created")
	importList(t, base, "vip", "u", 20, "--replace").want(t, 0, `replaced "vip"`)
	wantOnly(20)
	headcount("import", "--replace", writeInput(t, "bad.csv", "id,segment,expiry\nu1,vip,\nu2,vip,soon\n"), "--expires-in", "1d").want(t, 1, "nothing was replaced")
	headcount("import", "--replace", writeInput(t, "old.csv", "id,segment,expiry\nu1,vip,\nu2,zoo,1700000000\n"), "--expires-in", "1d").want(t, 1, `no members in "zoo"`)
	headcount("replace", "vip", "misspelt").want(t, 1, "404")
	wantOnly(20)

	headcount("rm", "u0", "--suppress", "90d").want(t, 0, "erased")
	c.kill(c.nodes...)
	c.startAll()
	c.waitReady(c.nodes...)
	headcount("put", "u0", "vip").want(t, 0, "suppressed")
	importList(t, base, "vip", "u", 20).want(t, 0, "left out 1 record")
	wantOnly(19)

	changes := "id,remove\n" + strings.Repeat("u1,true\nu1,\nu2,\nu2,true\n", 10_000)
	headcount("import", "--segment", "vip", "--expires-in", "1d", writeInput(t, "changes.csv", changes)).want(t, 0, "ended 20000 memberships")
	wantOnly(18)
	headcount("verify", "--dsn", database).want(t, 0, "1 equal, 0 different")
}
