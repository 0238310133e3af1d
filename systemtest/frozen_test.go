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
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/tools/importer"
	"headcount/tools/source"
)

// The frozen node is the first of --url, and has led a shard until the first command.
func TestNoCommandIsDefeatedByAFrozenNode(t *testing.T) {
	harness.ParallelLight(t)
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database, BucketWidth: "1s", More: "http: {member_lists: true}\n"})
	harness.Command(t, "import", "--url", c.Nodes[0].Base, "--expires-in", "1d", harness.WriteInput(t, "old.csv", "id,segment\nu1,a\nu2,a\nu2,b\nu3,c\nu4,d\nu5,e\n")).Want(t, 0, "6 created")
	frozen := c.LeaderOf(0)
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == frozen })
	environment := []string{"HEADCOUNT_URL=" + frozen.Base + "," + strings.Join(harness.Bases(others), ",")}
	list, added := harness.WriteInput(t, "new.csv", "id,segment\nv1,vip\n"), c.AddNode()
	c.Start(added)
	c.Pause(frozen)
	defer c.Resume(frozen)

	type command struct {
		line   string
		status int
		says   string
	}
	tried := []string{"healthcheck"} // it is about one node
	for _, together := range [][]command{
		{
			{"put u9 f", 0, "created"},
			{"rm u3 --suppress none", 0, "erased"},
			{"erase --suppress none " + harness.WriteInput(t, "leavers.csv", "id\nu8\n"), 0, "erased 1 user"},
			{"unsuppress u7", 0, "was not suppressed"},
			{"empty d", 0, "emptied"},
			{"replace g e", 0, "replaced"},
			{"count a", 0, "2"},
			{"get u1", 0, "a "},
			{"lookup u1 u2", 0, "u2"},
			{"audience a", 0, "2"},
			{"rank a", 0, "b "},
			{"seed --users 10 --force", 0, "10"},
			{"import --expires-in 1d " + list, 0, "1 created"},
			{"backup --to " + filepath.Join(t.TempDir(), "backup"), 0, "wrote"},
		},
		{
			{"status", 0, frozen.ID},
			{"rename g h", 0, "renamed"},
			{"set cluster.segments_max 500", 0, "set"},
			{"dismiss segments-full", 1, "there is no such finding"},
			{"import --replace --expires-in 1d " + list, 0, `replaced "vip"`},
			{"export --segment a --dsn " + database, 0, "exported 2 users"},
			{"verify --dsn " + database, 0, " 0 different"},
		},
		{
			{"segments", 0, "\nb "},
			{"history a", 0, ""},
			{"forecast a", 0, " 2\n"},
			{"overlap a b", 0, "in all  1"},
			{"metrics", 0, "headcount_"},
		},
		{{"members a", 0, "u1\nu2\n"}},
		{{"copied", 0, "copied"}}, // it does not wait for the copy, but members has
		{{"saved put kept a", 0, "saved"}},
		{{"resync", 0, "the cluster is equal"}},
		{{"watch w", 0, "watched"}, {"drain " + frozen.ID, 0, "leads nothing"}},
		{{"watches", 0, "\nw "}, {"changes --segment x", 0, `"x" is not watched`}},
		{{"unwatch w", 0, "unwatched"}, {"undrain " + frozen.ID, 0, "undrained"}},
		{{"split", 0, "3 shards"}, {"status --check", 2, "node-down"}},
		{{fmt.Sprint("join ", added.ID, " ", added.Peer), 0, "joined"}},
		{{"leave --force " + frozen.ID, 0, "left"}},
	} {
		var running sync.WaitGroup
		for _, one := range together {
			args := strings.Fields(one.line)
			tried = append(tried, args[0])
			running.Go(func() {
				t.Run(args[0], func(t *testing.T) { harness.CommandWith(t, environment, args...).Want(t, one.status, one.says) })
			})
		}
		running.Wait()
	}
	for _, listed := range regexp.MustCompile(`(?m)^  ([a-z]+)  `).FindAllStringSubmatch(harness.Command(t, "--help").Stdout, -1) {
		if name := listed[1]; !slices.Contains(tried, name) && strings.Contains(harness.Command(t, name, "--help").Stdout, "--url") {
			t.Errorf("headcount %s takes --url, and is not in the table", name)
		}
	}
}

func TestNoDraftStaysUnnoticed(t *testing.T) {
	harness.ParallelLight(t)
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1, PostgresURL: database, BucketWidth: "1s"})
	leader := c.LeaderOf(0)
	frozen := c.Nodes[(slices.Index(c.Nodes, leader)+1)%len(c.Nodes)]
	abandoned := []string{draft.First().Title("news"), ".resync-A7K2M9QX"} // as a killed import of 0.5.0 and a killed resync leave them
	for _, title := range abandoned {
		harness.Command(t, "put", "--url", leader.Base, "u1", title).Want(t, 0, "created")
	}

	t.Log("a node freezes between two segments of an import, and gets the first request for the second")
	text, want := manySegments(2, 100)
	err := importer.Run(t.Context(), importer.Options{
		URL: frozen.Base + "," + leader.Base, From: &source.File{From: strings.NewReader(text)}, Replace: true,
		Out: watcher(func(line string) {
			if strings.HasPrefix(line, `replaced "ads-0000"`) {
				c.Pause(frozen)
			}
		}),
	})
	if c.Resume(frozen); err != nil {
		t.Fatal(err)
	}
	var logs []byte
	for _, n := range c.Nodes {
		log, _ := os.ReadFile(n.Log)
		logs = append(logs, log...)
	}
	used := string(regexp.MustCompile(`ads-0001\.new-\w+`).Find(logs))
	harness.Command(t, "put", "--url", leader.Base, "late", used).Want(t, 1, "is a temporary segment")

	t.Log("the drafts without an owner are named until they are emptied")
	for _, title := range abandoned {
		c.AwaitFindings(2*time.Minute, title+" being named", func(list []finding.Finding) bool {
			return slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == finding.DraftLeft && strings.Contains(f.Message, title) })
		})
		harness.Command(t, "empty", "--url", leader.Base, title).Want(t, 0, "emptied")
	}
	c.AwaitNoFinding(finding.DraftLeft)

	t.Log("the late writes go by themselves")
	harness.Command(t, "put", "--url", leader.Base, "late", abandoned[0]).Want(t, 0, "created")
	harness.Eventually(t, time.Minute, "the end of the drafts", func() error {
		return harness.WantReply("GET", leader.Base+"/users/late?consistency=linearizable", "", 200, `"segments":[]`)
	})
	wantCounts(t, leader, "", want)
	harness.Command(t, "verify", "--url", leader.Base, "--dsn", database).Want(t, 0, "2 equal, 0 different")
}
