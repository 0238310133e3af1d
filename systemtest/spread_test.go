package systemtest

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"testing"
	"time"

	"headcount/internal/finding"
)

var usedBytesLine = regexp.MustCompile(`(?m)^headcount_shard_used_bytes\{shard="0"\} (\d+)$`)

// fillTo writes further users until the first shard takes more than so many bytes on a node. It returns how many there
// are then.
func fillTo(t *testing.T, n *node, users, bytes int) int {
	t.Helper()
	for {
		eventually(t, 30*time.Second, "the node having applied all", func() error {
			return wantReply(http.MethodGet, n.base+"/segments/count?consistency=linearizable", "", http.StatusOK, "")
		})
		got, err := send(t.Context(), request{method: http.MethodGet, url: n.base + "/metrics"})
		line := usedBytesLine.FindSubmatch(got.body)
		if err != nil || line == nil {
			t.Fatal(got, err)
		}
		if used, _ := strconv.Atoi(string(line[1])); used > bytes {
			return users
		}
		var body []byte
		for end := users + 2000; users < end; users++ {
			body = fmt.Appendf(body, "{\"ID\":\"u%d\",\"segment\":\"large\"}\n", users)
		}
		eventually(t, 30*time.Second, "writes", func() error {
			return wantReply(http.MethodPost, n.base+"/users", string(body), http.StatusOK, "", "Content-Type: application/x-ndjson")
		})
	}
}

// The nodes are short of memory. To replace one of them splits nothing. When their memory is full, a fourth node is
// a way out.
func TestShardsSplitForAFurtherNodeOnly(t *testing.T) {
	parallelHeavy(t)
	const budget = 16 << 20 / 3
	c := startCluster(t, settings{shards: 1, more: "write: {memory_bytes_max: 32MiB}\n"})
	first, old := c.nodes[0], c.nodes[2]
	startAnother := func() *node {
		n := c.addNode()
		c.start(n)
		waitSaying(t, "does not know this node", "status", "--url", n.base)
		return n
	}
	users := fillTo(t, first, 0, budget*9/10)
	n := startAnother()
	runTool(t, "join", n.id, n.peer, "--replace", "n9", "--url", first.base).want(t, 1, "was not added")
	runTool(t, "join", n.id, n.peer, "--replace", old.id, "--url", first.base).want(t, 0, "replaced")
	waitPlaced(t, allBut(c.nodes, old), 1)

	users = fillTo(t, first, users, budget)
	waitSaying(t, "memory is full", "put", "u1", "large", "--url", first.base)
	c.kill(old)
	c.awaitFinding(finding.MemoryFull, first.id)
	n = startAnother()
	runTool(t, "join", n.id, n.peer, "--url", first.base).want(t, 0, "joined")
	waitPlaced(t, allBut(c.nodes, old), 4)
	runTool(t, "put", "u1", "small", "--url", first.base).want(t, 0, "created")
	c.awaitNoFinding(finding.MemoryFull)
	for _, n := range allBut(c.nodes, old) {
		waitUsers(t, n, "large", int64(users))
	}
}
