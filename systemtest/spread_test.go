package systemtest

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
)

var usedBytesLine = regexp.MustCompile(`(?m)^headcount_shard_used_bytes\{shard="0"\} (\S+)$`)

// fillTo writes further users until the first shard takes more than so many bytes on a node. It returns how many there
// are then.
func fillTo(t *testing.T, n *harness.Node, users, bytes int) int {
	t.Helper()
	for {
		harness.Eventually(t, 30*time.Second, "the node having applied all", func() error {
			return harness.WantReply(http.MethodGet, n.Base+"/segments/count?consistency=linearizable", "", http.StatusOK, "")
		})
		got, err := harness.Send(t.Context(), harness.Request{Method: http.MethodGet, URL: n.Base + "/metrics"})
		line := usedBytesLine.FindSubmatch(got.Body)
		if err != nil || line == nil {
			t.Fatal(got, err)
		}
		if used, _ := strconv.ParseFloat(string(line[1]), 64); used > float64(bytes) {
			return users
		}
		var body []byte
		for end := users + 2000; users < end; users++ {
			body = fmt.Appendf(body, "{\"ID\":\"u%d\",\"segment\":\"large\"}\n", users)
		}
		harness.Eventually(t, 30*time.Second, "writes", func() error {
			return harness.WantReply(http.MethodPost, n.Base+"/users", string(body), http.StatusOK, "", "Content-Type: application/x-ndjson")
		})
	}
}

// The nodes are short of memory. To replace one of them splits nothing. When their memory is full, a fourth node is
// a way out.
func TestShardsSplitForAFurtherNodeOnly(t *testing.T) {
	harness.ParallelHeavy(t)
	const budget = 16 << 20 / 3
	c := harness.StartCluster(t, harness.Settings{Shards: 1, More: "write: {memory_bytes_max: 32MiB}\n"})
	first, old := c.Nodes[0], c.Nodes[2]
	startAnother := func() *harness.Node {
		n := c.AddNode()
		c.Start(n)
		harness.WaitSaying(t, "does not know this node", "status", "--url", n.Base)
		return n
	}
	users := fillTo(t, first, 0, budget*9/10)
	n := startAnother()
	harness.Command(t, "join", n.ID, n.Peer, "--replace", "n9", "--url", first.Base).Want(t, 1, "was not added")
	harness.Command(t, "join", n.ID, n.Peer, "--replace", old.ID, "--url", first.Base).Want(t, 0, "replaced")
	harness.WaitPlaced(t, harness.AllBut(c.Nodes, old), 1)

	users = fillTo(t, first, users, budget)
	harness.WaitSaying(t, "memory is full", "put", "u1", "large", "--url", first.Base)
	c.Kill(old)
	c.AwaitFinding(finding.MemoryFull, first.ID)
	n = startAnother()
	harness.Command(t, "join", n.ID, n.Peer, "--url", first.Base).Want(t, 0, "joined")
	harness.WaitPlaced(t, harness.AllBut(c.Nodes, old), 4)
	harness.Command(t, "put", "u1", "small", "--url", first.Base).Want(t, 0, "created")
	c.AwaitNoFinding(finding.MemoryFull)
	for _, n := range harness.AllBut(c.Nodes, old) {
		waitUsers(t, n, "large", int64(users))
	}
}
