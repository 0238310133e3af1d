package systemtest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/failpoint"
	"headcount/internal/finding"
)

// wantCheck waits until status --check ends with this exit status on each running node.
func (c *cluster) wantCheck(status int, words string) {
	c.t.Helper()
	for _, n := range c.running() {
		eventually(c.t, findingWithin, "status --check of "+n.id, func() error {
			if got := runTool(c.t, "status", "--check", "--url", n.base); got.status != status || !strings.Contains(got.stdout, words) {
				return fmt.Errorf("%+v, want %d and %q", got, status, words)
			}
			return nil
		})
	}
}

func TestFindingsOfFilesAndCertificates(t *testing.T) {
	parallelLight(t)
	certs := makeCerts(t)
	secured := fmt.Sprintf("security: {certs: %q, peer_tls: require}\n", certs)
	c := newCluster(t, 3, settings{shards: 1, more: secured})
	c.nodes[2].listen = "0.0.0.0"
	c.startAll()
	c.waitReady(c.nodes...)
	c.awaitFinding(finding.NodeOpen, "n3")
	c.wantCheck(0, "Nothing needs attention.\n\nINFO node-unprotected: node n3")

	writeText(t, "cut short", certs, "node-n1.crt")
	runTool(t, "cert", "node", "n2", "n2", "--lifetime", "1h", "--certs", certs).want(t, 0, "wrote")
	c.awaitFinding(finding.FilesRefused, "n1")
	c.awaitFinding(finding.CertificateOld, "n2")
	c.wantCheck(1, "Needs attention: certificate-expiring, files-not-applied\n")
	runTool(t, "dismiss", "files-not-applied", "--url", c.nodes[0].base).want(t, 1, "cannot be dismissed")
	for _, id := range []string{"n1", "n2"} {
		runTool(t, "cert", "node", id, id, "--lifetime", "1d", "--certs", certs).want(t, 0, "wrote")
	}
	c.awaitNoFinding(finding.FilesRefused)
	c.awaitNoFinding(finding.CertificateOld)

	n := c.nodes[2]
	n.listen = ""
	c.writeFile(c.nodes)
	c.awaitFinding(finding.RestartNeeded, "n3")
	c.kill(n)
	c.wantCheck(2, "n3 (MISSING)")
	runTool(t, "status", "--url", c.nodes[0].base).want(t, 0, "CRITICAL node-down: node n3")
	runTool(t, "status", "--check", "--url", n.base).want(t, 3, "connection refused")
	c.start(n)
	c.waitReady(n)
	c.wantCheck(0, "Nothing needs attention.\n\ncluster")
}

func TestFindingsOfBackups(t *testing.T) {
	parallelLight(t)
	dir := filepath.Join(t.TempDir(), "backups")
	schedule := fmt.Sprintf("backup: {to: %q, every: 1s, keep: 2}\n", dir)
	writeText(t, "a file in the way", dir)
	c := startCluster(t, settings{shards: 1, more: schedule})
	if f := c.awaitFinding(finding.BackupFailed, "n1"); !strings.Contains(f.Message, "not a directory") {
		t.Errorf("it does not say why: %v", f)
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	c.awaitNoFinding(finding.BackupFailed)

	// The node whose turn it is has a file without the schedule, so no attempt fails.
	first := c.nodes[0]
	c.kill(first)
	unscheduled := writeInput(t, "cluster.yml", strings.Replace(readText(t, c.writeFile(c.nodes)), schedule, "", 1))
	first.process = startProcess(t, first.id, first.log, first.log, "serve", "--config", unscheduled, "--node", first.id)
	c.waitReady(first)
	c.awaitFinding(finding.BackupFailed, "")
	c.kill(first) // n2 takes over
	c.awaitNoFinding(finding.BackupFailed)

	c.settings.more = strings.Replace(schedule, dir, unscheduled, 1)
	c.writeFile(c.nodes)
	c.awaitFinding(finding.BackupFailed, "n2")
	c.settings.more = ""
	c.writeFile(c.nodes)
	c.awaitNoFinding(finding.BackupFailed)
}

func TestAPanicIsFoundUntilItIsDismissed(t *testing.T) {
	program := buildWithFailpoints(t)
	parallelLight(t)
	c := newCluster(t, 3, settings{shards: 1})
	for _, n := range c.nodes {
		n.program = program
	}
	t.Cleanup(func() { // before the logs are searched for that word
		c.kill(c.nodes...)
		expected := strings.NewReplacer(`"a handler panicked"`, "", `panic="a test has asked for it"`, "", string(finding.Panicked), "")
		for _, n := range c.nodes {
			var log strings.Builder
			for line := range strings.Lines(readText(t, n.log)) {
				line, _, _ = strings.Cut(expected.Replace(line), " stack=")
				log.WriteString(line)
			}
			writeText(t, log.String(), n.log)
		}
	})
	c.startAll()
	c.waitReady(c.nodes...)
	meetBug := func(n *node) {
		t.Helper()
		if err := wantReply("GET", n.base+"/users/secret-user?"+failpoint.PanicQuery, "", 500, ""); err != nil {
			t.Fatal(err)
		}
	}
	meetBug(c.nodes[1])
	meetBug(c.nodes[2])
	c.awaitFinding(finding.Panicked, "n3")
	first := c.awaitFinding(finding.Panicked, "n2")
	if !strings.Contains(first.Message, "/users/{ID}") || first.Latest == 0 || !first.Dismissible {
		t.Errorf("%#v", first)
	}

	dismiss := func(args ...string) {
		t.Helper()
		waitSaying(t, "dismissed\n", append([]string{"dismiss", "request-panicked", "--url", c.nodes[0].base}, args...)...)
	}
	dismiss("--node", "n2")
	c.awaitFindings(findingWithin, "only that of n3 remaining", func(list []finding.Finding) bool {
		list = slices.DeleteFunc(list, func(f finding.Finding) bool { return f.Code != finding.Panicked })
		return len(list) == 1 && list[0].Node == "n3"
	})
	runTool(t, "dismiss", "request-panicked", "--node", "", "--url", c.nodes[0].base).want(t, 2, "--node is empty")
	dismiss()
	c.awaitNoFinding(finding.Panicked)

	time.Sleep(time.Until(time.Unix(first.Latest+2, 0))) // events are told apart by their second
	meetBug(c.nodes[1])
	if again := c.awaitFinding(finding.Panicked, "n2"); again.Latest <= first.Latest {
		t.Errorf("%#v came back as %#v", first, again)
	}
	if log := readText(t, c.nodes[0].log); !strings.Contains(log, "action=dismiss") {
		t.Errorf("the dismissals are not audited:\n%s", log)
	}
}
