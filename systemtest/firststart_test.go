package systemtest

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"headcount/internal/config"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// quietFor is how long a new cluster is watched. It is longer than a node waits before it warns of Raft's routine trouble.
const quietFor = 12 * time.Second

var warningLevel = regexp.MustCompile(`level=(WARN|ERROR)|"level":"(WARN|ERROR)"`)

// warningsIn returns the warnings and errors of a log, except the one about this machine's limit of open files.
func warningsIn(t *testing.T, log string) (lines []string) {
	t.Helper()
	for line := range strings.Lines(harness.ReadText(t, log)) {
		if warningLevel.MatchString(line) && !strings.Contains(line, "ulimit") {
			lines = append(lines, line)
		}
	}
	return lines
}

func wantQuietLogs(t *testing.T, logs ...string) {
	t.Helper()
	time.Sleep(quietFor)
	for _, log := range logs {
		if lines := warningsIn(t, log); len(lines) > 0 {
			t.Errorf("%s has warnings:\n%s", log, strings.Join(lines, ""))
		}
	}
}

func TestAHealthyFirstStartLogsNoWarning(t *testing.T) {
	t.Parallel()
	for _, start := range []struct {
		nodes, shards int
		copies        bool
		apart         time.Duration
	}{
		{nodes: 1, shards: 1},
		{nodes: 1, shards: 8, copies: true},
		{nodes: 3, shards: 1, copies: true, apart: 4 * time.Second},
		{nodes: 3, shards: 8, copies: true},
		{nodes: 3, shards: 8, apart: 4 * time.Second},
	} {
		t.Run(fmt.Sprintf("%d nodes, %d shards, PostgreSQL %v, %v apart", start.nodes, start.shards, start.copies, start.apart), func(t *testing.T) {
			harness.ParallelLight(t)
			settings := harness.Settings{Shards: start.shards}
			if start.copies {
				settings.PostgresURL = postgres.NewDatabase(t)
			}
			c := harness.NewCluster(t, start.nodes, settings)
			var logs []string
			for i, n := range c.Nodes {
				if i > 0 {
					time.Sleep(start.apart)
				}
				c.Start(n)
				logs = append(logs, n.Log)
			}
			c.WaitReady(c.Nodes...)
			workload.MustWrite(t, c.Nodes[0], workload.NewRecord("u1", "news", time.Now().Add(time.Hour).Unix()))
			wantQuietLogs(t, logs...)
		})
	}
}

func TestAWebhookIsAWarningOnlyIfItKeepsWaitingForPostgres(t *testing.T) {
	harness.ParallelLight(t)
	s := startSiteOf(t, 1, harness.Settings{})
	log := s.Nodes[0].Log
	s.put("vip", "30d", "ann")
	s.crm.Await(0, "ann")
	if lines := warningsIn(t, log); len(lines) > 0 { // the webhook starts before the database has its tables
		t.Errorf("the first start has warnings:\n%s", strings.Join(lines, ""))
	}

	postgres.Execute(t, s.database, `ALTER TABLE headcount_webhooks RENAME TO elsewhere`)
	harness.Eventually(t, time.Minute, "a warning about the webhook", func() error {
		if !strings.Contains(strings.Join(warningsIn(t, log), ""), "a webhook waits for PostgreSQL") {
			return errors.New("the node has not logged it")
		}
		return nil
	})
}

func TestDevLogsNoWarning(t *testing.T) {
	harness.ParallelLight(t)
	dir := postgres.Dir(t)
	harness.StartDev(t, harness.FreePorts(t, 40), dir, "first")
	var logs []string
	for _, id := range []string{"n1", "n2", "n3"} {
		logs = append(logs, filepath.Join(dir, "data", id, "node.log"))
	}
	wantQuietLogs(t, logs...)
}

func TestAClusterFromInitLogsNoWarning(t *testing.T) {
	harness.ParallelLight(t)
	dir, port := t.TempDir(), harness.FreePorts(t, 30)
	site, ids := filepath.Join(dir, "site"), []string{"n1", "n2", "n3"}
	database := postgres.NewDatabase(t)
	args := []string{"init", site, "--memory", "1GiB", "--backup-to", t.TempDir()}
	for i, id := range ids {
		args = append(args, id+"="+harness.Loopback(port+i))
	}
	harness.CommandWith(t, []string{config.PostgresURLEnv + "=" + database}, args...).Want(t, 0, "wrote")

	// The file gets the test's directories, and the URL that a service would have in its environment.
	relocate := strings.NewReplacer("/etc/headcount", site, "/var/lib", dir, "\npostgres:\n", fmt.Sprintf("\npostgres:\n  url: %q\n", database))
	file := harness.WriteInput(t, "cluster.yml", relocate.Replace(harness.ReadText(t, site, "cluster.yml")))
	var logs []string
	for _, id := range ids {
		log := filepath.Join(dir, id+".log")
		t.Cleanup(harness.StartProcess(t, id, log, log, "serve", "--config", file, "--node", id).Kill)
		logs = append(logs, log)
	}
	ca := []string{"HEADCOUNT_CA=" + filepath.Join(site, "certs", "ca.crt")}
	harness.CommandWith(t, ca, "healthcheck", "--wait", "1m", "https://"+harness.Loopback(port)+"/readyz/full").Want(t, 0, "ok")
	wantQuietLogs(t, logs...)
}

func TestRealTroubleIsLoggedAsAWarning(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1})
	c.AwaitHealthy()
	awaitWarning := func(nodes []*harness.Node, pattern string) {
		t.Helper()
		wanted := regexp.MustCompile(pattern)
		harness.Eventually(t, time.Minute, "a warning like "+pattern, func() error {
			for _, n := range nodes {
				if wanted.MatchString(strings.Join(warningsIn(t, n.Log), "")) {
					return nil
				}
			}
			return errors.New("no node has logged it")
		})
	}

	leader := c.LeaderOf(0)
	others := harness.AllBut(c.Nodes, leader)
	c.Pause(leader)
	awaitWarning(others, `the leader is silent.*group=shard-0 leader=`+leader.ID)

	c.Kill(leader)
	awaitWarning(others, `shard-0: failed to (heartbeat|appendEntries) to.*`+leader.ID)

	c.Kill(others[0])
	awaitWarning(others[1:], `shard-0: (Election timeout reached|failed to make requestVote RPC)`)
}
