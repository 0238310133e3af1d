package systemtest

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
	"headcount/systemtest/internal/workload"
)

// A bulk request gets 200 or 503, and is applied in part only if a busy machine has made its sender slow. Through the same node, all
// other work goes on, and an import is never left in doubt.
func TestBulkOverload(t *testing.T) {
	harness.ParallelHeavy(t)
	// The senders share the nodes' processors, so a node may stand still for seconds. An election or a timeout would then
	// leave outcomes unknown, whatever the node has admitted.
	c := harness.StartCluster(t, harness.Settings{
		Shards: 1,
		Raft:   map[string]string{"heartbeat_timeout": "8s", "election_timeout": "8s", "leader_lease_timeout": "8s"},
		More:   "write: {timeout: 20s}\n",
	})
	n := c.Nodes[0]
	flood := workload.StartFlood(t, n)
	flood.AwaitRefusal(t)

	var erased []string
	for i := range 1000 {
		erased = append(erased, fmt.Sprintf(`"gone%d"`, i))
	}
	for _, r := range []struct {
		method, path, body string
		status             int
	}{
		{"POST", "/users", `{"ID":"ann","segment":"a"}`, 201},
		{"POST", "/users", `{"ID":"bob","segments":["a","b"]}`, 200},
		{"POST", "/users", `[{"ID":"bob","segment":"b","remove":true}]`, 200},
		{"DELETE", "/users/ann", "", 200},
		{"DELETE", "/users", `{"IDs":[` + strings.Join(erased, ",") + `]}`, 200},
		{"GET", "/segments/count?consistency=linearizable", "", 200},
	} {
		if err := harness.WantReply(r.method, n.Base+r.path, r.body, r.status, ""); err != nil {
			t.Error(err)
		}
	}
	var users strings.Builder
	users.WriteString("ID\n")
	for i := range 20_000 {
		fmt.Fprintf(&users, "u%d\n", i)
	}
	// A refused request queues anew, so the import may be refused for as long as the flood lasts.
	defer time.AfterFunc(30*time.Second, func() { flood.Stop() }).Stop()
	imported := harness.Command(t, "import", "--url", n.Base, "--segment", "imported", "--expires-in", "1d", harness.WriteInput(t, "users.txt", users.String()))
	imported.Want(t, 0, "")
	said := strings.ReplaceAll(fmt.Sprint(imported), " 0 have an unknown outcome", "") // of a refusal at the first chunk
	if strings.Contains(said, "unknown") {
		t.Errorf("the import has met an unknown outcome: %s", said)
	}

	outcomes := flood.Stop()
	if outcomes["partly-applied"] <= gaugeOf(t, n, "headcount_http_evictions_total") {
		delete(outcomes, "partly-applied")
	}
	if len(outcomes) != 2 || outcomes["200"] == 0 {
		t.Errorf("the bulk requests got %v", outcomes)
	}
	if err := harness.WantReply("GET", n.Base+"/segments/imported/count?consistency=linearizable", "", 200, `"usersCount":20000`); err != nil {
		t.Error(err)
	}
}

// The nodes may open 1,024 files, and more clients than that connect. Those that are admitted can write, while the nodes take
// snapshots, for which they need new files.
func TestClientsLeaveFilesToTheNode(t *testing.T) {
	harness.ParallelLight(t)
	const files = 1024
	limited := harness.WriteInput(t, "limited", fmt.Sprintf("#!/bin/sh\nulimit -n %d && exec %q \"$@\"\n", files, harness.Program))
	if err := os.Chmod(limited, 0o755); err != nil {
		t.Fatal(err)
	}
	c := harness.NewCluster(t, 3, harness.Settings{Raft: map[string]string{"snapshot_bytes": "256KiB"}})
	for _, n := range c.Nodes {
		n.Program = limited
	}
	c.StartAll()
	c.WaitReady(c.Nodes...) // these connections are kept
	const told = "the node admits 512 connections"
	n := c.Nodes[0]
	tried, err := exec.Command(limited, "serve", "--try", "--config", c.WriteFile(c.Nodes), "--node", n.ID).CombinedOutput()
	if log := harness.ReadText(t, n.Log); err != nil || !strings.Contains(string(tried), told) || !strings.Contains(log, told) {
		t.Errorf("serve --try: %v, %s\nthe log: %s", err, tried, log)
	}
	c.WaitReady(c.Nodes...)

	var burst []net.Conn
	for i := range 3 * (files + 100) {
		conn, err := net.Dial("tcp", c.Nodes[i%3].HTTP)
		if err != nil {
			t.Fatal(err)
		}
		burst = append(burst, conn)
	}
	harness.WaitLogged(t, c.Nodes[:1], "snapshot taken", func() {
		for batch := range 20 {
			if got := postLongIDs(t, n, "a", batch, "1d"); got.Status != http.StatusOK {
				t.Fatal(got)
			}
		}
	})
	for _, conn := range burst {
		conn.Close()
	}
	c.WaitReady(c.Nodes...)
	for _, n := range c.Nodes {
		if log := harness.ReadText(t, n.Log); strings.Contains(log, "too many open files") {
			t.Errorf("%s has run out of files: %s", n.ID, log)
		}
	}
}

const longIDsPerBatch = 2000

// postLongIDs adds users with IDs of 100 bytes, which fill a log and an outbox quickly.
func postLongIDs(t *testing.T, n *harness.Node, segment string, batch int, lifetime string) harness.Reply {
	t.Helper()
	var body []byte
	for i := range longIDsPerBatch {
		body = fmt.Appendf(body, "{\"ID\":\"%0100d\",\"segment\":%q,\"expiresIn\":%q}\n", batch*longIDsPerBatch+i, segment, lifetime)
	}
	got, err := harness.SendWithin(t.Context(), time.Minute, harness.Request{Method: "POST", URL: n.Base + "/users", ContentType: "application/x-ndjson", Body: body})
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// enterNamespaces reports whether the test is to go on, which it does in a process with a loopback device and mounts of its own.
func enterNamespaces(t *testing.T) bool {
	t.Helper()
	inside, err := harness.InNamespaces(t)
	if err != nil {
		testenv.Unavailable(t, err)
	}
	if inside {
		if _, err := netns.New(t); err != nil {
			t.Fatal(err)
		}
	}
	return inside
}

// The limit of the node's control group is set, lowered and raised while it runs. The files that tell it are the test's.
func TestAMemoryLimitChangesWhileTheNodeRuns(t *testing.T) {
	harness.ParallelLight(t)
	if !enterNamespaces(t) {
		return
	}
	const groups = "/sys/fs/cgroup"
	if err := errors.Join(unix.Mount("tmpfs", groups, "tmpfs", 0, ""), os.Mkdir(filepath.Join(groups, "memory"), 0o755)); err != nil {
		t.Fatal(err)
	}
	c := harness.NewCluster(t, 1, harness.Settings{Shards: 1})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	n := c.Nodes[0]
	for batch := range 100 {
		if got := postLongIDs(t, n, "a", batch, "1d"); got.Status != http.StatusOK {
			t.Fatal(got)
		}
	}
	for _, step := range []struct {
		limit  int
		status int
	}{{6 << 20, http.StatusServiceUnavailable}, {1 << 30, http.StatusOK}} {
		harness.WriteText(t, fmt.Sprintln(step.limit), groups, "memory.max")
		harness.WriteText(t, fmt.Sprintln("hierarchical_memory_limit", step.limit), groups, "memory", "memory.stat")
		harness.Eventually(t, time.Minute, fmt.Sprint("the limit of ", step.limit, " bytes being noticed"), func() error {
			return harness.WantReply("POST", n.Base+"/users", `[{"ID":"ann","segment":"a"}]`, step.status, "")
		})
	}
}

func TestSegmentsWithOnlyExpiredMembersAreExplained(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 1, harness.Settings{Shards: 1, BucketWidth: "1s", TickSchedule: "0 0 1 1 *", Cluster: map[string]string{"segments_max": "3"}})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	users := c.Nodes[0].Base + "/users"
	err := errors.Join(
		harness.WantReply("POST", users, `[{"ID":"ann","segments":["a","b"],"expiresIn":"2s"},{"ID":"ann","segment":"c"}]`, 200, `"created":3`),
		harness.WantReply("POST", users, `{"ID":"ann","segment":"d"}`, 422, "only expired members"),
	)
	if err != nil {
		t.Fatal(err)
	}
	tick := fmt.Sprintf("at %d-01-01T00:00:00Z", time.Now().UTC().Year()+1)
	c.AwaitFindings(harness.FindingWithin, "the expired segments being counted", func(list []finding.Finding) bool {
		return slices.ContainsFunc(list, func(f finding.Finding) bool {
			return strings.Contains(f.Message, "2 of them have only expired members") && strings.HasSuffix(f.Message, tick) &&
				strings.Contains(f.Advice, "headcount set cluster.segments_max")
		})
	})
	harness.Command(t, "set", "--url", c.Nodes[0].Base, "cluster.segments_max", "4").Want(t, 0, "")
	harness.Eventually(t, time.Minute, "a new segment", func() error { return harness.WantReply("POST", users, `{"ID":"ann","segment":"d"}`, 201, "") })
}
