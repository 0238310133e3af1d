package systemtest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/internal/draft"
	"headcount/internal/finding"
	"headcount/tools"
)

// The frozen node is the first of --url, and has led a shard until the first command.
func TestNoCommandIsDefeatedByAFrozenNode(t *testing.T) {
	parallelLight(t)
	database := newDatabase(t)
	c := startCluster(t, settings{postgresURL: database, bucketWidth: "1s"})
	runTool(t, "import", "--url", c.nodes[0].base, "--expires-in", "1d", writeInput(t, "old.csv", "id,segment\nu1,a\nu2,a\nu2,b\nu3,c\nu4,d\nu5,e\n")).want(t, 0, "6 created")
	frozen := c.leaderOf(0)
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == frozen })
	environment := []string{"HEADCOUNT_URL=" + frozen.base + "," + strings.Join(bases(others), ",")}
	list, added := writeInput(t, "new.csv", "id,segment\nv1,vip\n"), c.addNode()
	c.start(added)
	c.pause(frozen)
	defer c.resume(frozen)

	type command struct {
		line   string
		status int
		says   string
	}
	tried := []string{"healthcheck"} // it is about one node
	for _, together := range [][]command{
		{
			{"put u9 f", 0, "created"},
			{"rm u3", 0, "erased"},
			{"empty d", 0, "emptied"},
			{"replace g e", 0, "replaced"},
			{"count a", 0, "2"},
			{"get u1", 0, "a "},
			{"lookup u1 u2", 0, "u2"},
			{"audience a", 0, "2"},
			{"rank a", 0, "b "},
			{"seed --users 10", 0, "10"},
			{"import --expires-in 1d " + list, 0, "1 created"},
			{"backup --to " + filepath.Join(t.TempDir(), "backup"), 0, "wrote"},
		},
		{
			{"status", 0, frozen.id},
			{"set cluster.segments_max 500", 0, "set"},
			{"dismiss segments-full", 1, "there is no such finding"},
			{"import --replace --expires-in 1d " + list, 0, `replaced "vip"`},
			{"export --segment a --dsn " + database, 0, "exported 2 users"},
			{"verify --dsn " + database, 0, " 0 different"},
		},
		{{"resync", 0, "the cluster is equal"}},
		{{"split", 0, "3 shards"}, {"status --check", 2, "node-down"}},
		{{fmt.Sprint("join ", added.id, " ", added.peer), 0, "joined"}},
		{{"leave --force " + frozen.id, 0, "left"}},
	} {
		var running sync.WaitGroup
		for _, one := range together {
			args := strings.Fields(one.line)
			tried = append(tried, args[0])
			running.Go(func() {
				t.Run(args[0], func(t *testing.T) { runToolWith(t, environment, args...).want(t, one.status, one.says) })
			})
		}
		running.Wait()
	}
	for _, listed := range regexp.MustCompile(`(?m)^  ([a-z]+)  `).FindAllStringSubmatch(runTool(t, "--help").stdout, -1) {
		if name := listed[1]; !slices.Contains(tried, name) && strings.Contains(runTool(t, name, "--help").stdout, "--url") {
			t.Errorf("headcount %s takes --url, and is not in the table", name)
		}
	}
}

func TestNoDraftStaysUnnoticed(t *testing.T) {
	parallelLight(t)
	database := newDatabase(t)
	c := startCluster(t, settings{shards: 1, postgresURL: database, bucketWidth: "1s"})
	leader := c.leaderOf(0)
	frozen := c.nodes[(slices.Index(c.nodes, leader)+1)%len(c.nodes)]
	abandoned := []string{draft.First().Title("news"), ".resync-A7K2M9QX"} // as a killed import and a killed resync leave them
	for _, title := range abandoned {
		runTool(t, "put", "--url", leader.base, "u1", title).want(t, 0, "created")
	}

	t.Log("a node freezes between two segments of an import, and gets the first request for the second")
	text, want := manySegments(2, 100)
	err := tools.Import(t.Context(), tools.ImportOptions{
		URL: frozen.base + "," + leader.base, From: &tools.File{From: strings.NewReader(text)}, Replace: true,
		Out: watcher(func(line string) {
			if line == "replaced \"ads-0000\"\n" {
				c.pause(frozen)
			}
		}),
	})
	if c.resume(frozen); err != nil {
		t.Fatal(err)
	}
	var logs []byte
	for _, n := range c.nodes {
		log, _ := os.ReadFile(n.log)
		logs = append(logs, log...)
	}
	used := string(regexp.MustCompile(`ads-0001\.new-\w+`).Find(logs))
	runTool(t, "put", "--url", leader.base, "late", used).want(t, 0, "created") // in case the signal was slower than the request

	t.Log("the drafts without an owner are named until they are emptied")
	for _, title := range abandoned {
		c.awaitFindings(2*time.Minute, title+" being named", func(list []finding.Finding) bool {
			return slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == finding.DraftLeft && strings.Contains(f.Message, title) })
		})
		runTool(t, "empty", "--url", leader.base, title).want(t, 0, "emptied")
	}
	c.awaitNoFinding(finding.DraftLeft)

	t.Log("the late writes have gone by themselves")
	wantCounts(t, leader, "", want)
	runTool(t, "verify", "--url", leader.base, "--dsn", database).want(t, 0, "2 equal, 0 different")
}
