package systemtest

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/pg/pglocal/pgproxy"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

func TestLimpingLeaderThatIsStarved(t *testing.T) {
	harness.ParallelLight(t)
	l := beginLimpTrial(harness.StartCluster(t, harness.Settings{Shards: 3}), leaderOfCluster)
	repair := l.Starve(l.sick)
	l.awaitHandover()
	l.wantQuickWrites()
	l.awaitOneProblem("scheduled")
	l.awaitOnlySickUnready()
	repair()
	l.finish()
}

func TestLimpingLeaderWithSlowLinks(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartWired(t, 2)
	if c == nil {
		return
	}
	l := beginLimpTrial(c.Cluster, leaderOfFirstShard)
	c.DelayLinks(l.sick, 300*time.Millisecond)
	l.awaitHandover()
	l.wantQuickWrites()
	l.awaitOneProblem("round trips")
	l.awaitOnlySickUnready()
	c.Repair()
	l.finish()
}

// While PostgreSQL is down for all, another leader would do no better. When only the leader cannot reach it, one would.
func TestLimpingLeaderWithoutPostgres(t *testing.T) {
	harness.ParallelLight(t)
	const outage = 30 * time.Second // a node that is alone with it hands over after 20 s
	server := postgres.StartOwn(t)
	c := harness.NewCluster(t, 3, harness.Settings{Shards: 1, PostgresURL: server.Database})
	cut := map[*harness.Node]func(){}
	for _, n := range c.Nodes {
		cut[n] = startWithOwnWayToPostgres(t, c, n)
	}
	c.WaitReady(c.Nodes...)
	l := beginLimpTrial(c, leaderOfFirstShard)

	l.wantNoElection(func() {
		server.Stop()
		wantNoneFailed(t, "writes while PostgreSQL is down", workload.Probe(t, outage, workload.WritesTo(c.Nodes...)))
		c.AwaitFinding(finding.PostgresDown, "")
		server.Start()
		c.AwaitNoFinding(finding.PostgresDown)
	})
	l.wantNobodyUnfit()

	cut[l.sick]()
	began := time.Now()
	marker := workload.Lasting(workload.Unmodelled+"marker", workload.Unmodelled+"probe")
	workload.MustWriteEventually(t, l.sick, marker)
	l.awaitHandover()
	harness.Eventually(t, time.Minute-time.Since(began), "the copy resuming within a minute of the fault", func() error {
		if postgres.Number(t, server.Database, fmt.Sprintf("SELECT count(*) FROM users WHERE id = '%s'", marker.ID)) == 0 {
			return fmt.Errorf("PostgreSQL lacks %s", marker.ID)
		}
		return nil
	})
	t.Logf("the copy has resumed after %.1f s", time.Since(began).Seconds())
	l.wantQuickWrites()
	l.awaitOneProblem("PostgreSQL")
	l.finish() // without a repair: the node is not slow, so it stays ready
}

// startWithOwnWayToPostgres starts a node that reaches PostgreSQL through a proxy, until that is cut.
func startWithOwnWayToPostgres(t *testing.T, c *harness.Cluster, n *harness.Node) (cut func()) {
	t.Helper()
	address, err := url.Parse(c.Settings.PostgresURL)
	if err != nil {
		t.Fatal(err)
	}
	proxy, err := pgproxy.Listen(harness.Loopback(harness.FreePorts(t, 1)), address.Host)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.Close)
	file := strings.Replace(harness.ReadText(t, c.WriteFile(c.Nodes)), address.Host, proxy.Address(), 1)
	c.Start(n, "--config", harness.WriteInput(t, "cluster.yml", file))
	return proxy.Close
}

// Six nodes hold one of two shards each, so a node reads the other shard from its replicas.
func TestLimpingLeaderOfAnotherShardSlowsNoRead(t *testing.T) {
	harness.ParallelLight(t)
	const users = 1000
	c := harness.NewCluster(t, 6, harness.Settings{Shards: 2})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	written := workload.Model{}
	workload.WriteMany(t, c.Nodes[0], "u", users, written)
	workload.MustWriteEventually(t, c.Nodes[0], workload.Lasting(workload.Unmodelled+"u", workload.Unmodelled+"other"))
	audience := url.QueryEscape(fmt.Sprintf("%q AND NOT %q", workload.Segments[0], workload.Unmodelled+"other"))
	shards := c.WaitLed(2).Shards
	// Each of the nodes that lack a shard keeps to another of its replicas, so the reads go through all three.
	readsAtTheNodesOf := func(shard int) workload.Requests {
		askers := shards[shard].Voters
		if slices.ContainsFunc(askers, func(id string) bool { return slices.Contains(shards[1-shard].Voters, id) }) {
			t.Fatalf("one of %v holds both shards", askers)
		}
		return func(number int) harness.Request {
			paths := []string{fmt.Sprint("/users/u-", number%users, "?consistency=local"), "/audience/count?q=" + audience, "/segments"}
			n := c.ByID(askers[number/len(paths)%len(askers)])
			return harness.Request{Method: http.MethodGet, URL: n.Base + paths[number%len(paths)]}
		}
	}

	reads, frozen := readsAtTheNodesOf(0), c.ByID(shards[1].Leader)
	usual := workload.Probe(t, sampleFor, reads)
	wantNoneFailed(t, "reads before the fault", usual)
	stalled := workload.WatchStalls(t)
	c.Pause(frozen)
	// Nobody can know yet that it is frozen. A read that asks no second replica waits for about a second.
	first := workload.Probe(t, 500*time.Millisecond, reads)
	wantNoneFailed(t, "the first reads beside a frozen leader", first)
	limit := harness.Scaled(2*quickRequest) + stalled()
	if first.Percentile(80) > limit {
		t.Errorf("a fifth of the first reads took %v or more, want at most %v", first.Percentile(80), limit)
	}
	wantQuick(t, "later reads beside a frozen leader", reads, usual)
	c.Resume(frozen)
	c.WaitReady(c.Nodes...)

	reads = readsAtTheNodesOf(1)
	repair := c.Starve(c.LeaderOf(0))
	wantQuick(t, "reads beside a starved leader", reads, usual)
	repair()
	c.WaitReady(c.Nodes...)
	workload.Verify(t, c.Nodes, written, 60, "")
}
