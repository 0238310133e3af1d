package systemtest

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// released is the first version whose data, protocols and Go client every later one keeps.
const released = "700991f"

// sourceOf returns a directory with the source of a commit, from the
// repository's own history.
func sourceOf(t testing.TB, commit string) string {
	t.Helper()
	dir := t.TempDir()
	archive := exec.Command("git", "archive", commit)
	archive.Dir = ".."
	source, err := archive.Output()
	if err != nil {
		t.Fatalf("commit %s is not in this repository's history (a shallow clone lacks it: git fetch --unshallow): %v", commit, err)
	}
	unpack := exec.Command("tar", "-x", "-C", dir)
	unpack.Stdin = bytes.NewReader(source)
	if output, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("unpacking commit %s: %v\n%s", commit, err, output)
	}
	return dir
}

func buildIn(t testing.TB, source, program string) {
	t.Helper()
	build := exec.Command("go", "build", "-pgo=off", "-o", program, ".")
	build.Dir = source
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building in %s: %v\n%s", source, err, output)
	}
}

// releasedPath returns the released command, built once.
var releasedPath = sync.OnceValue(func() string { return filepath.Join(filepath.Dir(headcountPath), "released") })

func releasedProgram(t testing.TB) string {
	t.Helper()
	if _, err := os.Stat(releasedPath()); err != nil {
		buildIn(t, sourceOf(t, released), releasedPath())
	}
	return releasedPath()
}

// A cluster of the released version is upgraded node by node under load, and one node goes
// back. Then it gets a placement, a split and a fourth node. Nothing is lost, in memory or in PostgreSQL.
func TestUpgrade(t *testing.T) {
	database := newDatabase(t)
	c := newCluster(t, 3, settings{
		postgresURL: database,
		raft:        map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "64KiB"},
	})
	old := releasedProgram(t)
	for _, n := range c.nodes {
		n.program = old
	}
	c.startAll()
	c.waitReady(c.nodes...)
	load := startLoad(t, bases(c.nodes), usualLoad(t))
	replace := func(n *node, program string) {
		t.Helper()
		if err := n.stop(); err != nil {
			t.Fatal(err)
		}
		n.program = program
		c.start(n)
		c.waitReady(n)
	}
	load.reach(load.share(20))
	replace(c.nodes[0], headcountPath)
	wantVersion := func(want int) {
		t.Helper()
		eventually(t, 5*time.Second, "the version of the cluster", func() error {
			view, err := getCluster(t.Context(), c.nodes[0].base)
			if err == nil && view.Cluster.Version != want {
				err = fmt.Errorf("%d, want %d", view.Cluster.Version, want)
			}
			return err
		})
	}
	load.reach(load.share(35))
	wantVersion(1)
	runTool(t, "split", "--url", c.nodes[0].base).want(t, 1, "set cluster.replicas first")
	replace(c.nodes[0], old)
	load.reach(load.share(50))
	for _, n := range c.nodes {
		replace(n, headcountPath)
	}
	wantVersion(4)
	replace(c.nodes[1], old) // still possible
	c.settings.cluster = map[string]string{"replicas": "3"}
	replace(c.nodes[1], headcountPath)
	waitSaying(t, "cluster.split_at", "set", "--url", c.nodes[0].base)
	runTool(t, "split", "--url", c.nodes[0].base).want(t, 0, "3 shards")
	c.start(c.addNode(), "--join", c.nodes[0].peer)
	waitPlaced(t, c.nodes, 3)
	result := load.finish()
	result.mustNotWait(t, 10*time.Second)
	verify(t, c.nodes, result.model, 60, database)

	c.kill(c.nodes...)
	c.startAll()
	c.waitReady(c.nodes...)
	verify(t, c.nodes, result.model, 60, database)
}

// A program written against the released Go client compiles with today's, and works: here,
// the released version's own commands.
func TestReleasedClientProgram(t *testing.T) {
	t.Parallel()
	source := sourceOf(t, released)
	if err := os.RemoveAll(filepath.Join(source, "client")); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(source, "client"), os.DirFS("../client")); err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "program")
	buildIn(t, source, program)

	c := startCluster(t, settings{})
	urls := strings.Join(bases(c.nodes), ",")
	records := filepath.Join(t.TempDir(), "users.ndjson")
	var lines strings.Builder
	for i := range 300 {
		fmt.Fprintf(&lines, "{\"ID\":\"u%d\",\"segment\":\"sports\",\"expiredSegment\":%d}\n", i, time.Now().Add(time.Hour).Unix())
	}
	if err := os.WriteFile(records, []byte(lines.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		args []string
		want string
	}{
		{[]string{"import", "--url", urls, "--from", "ndjson", records}, "300 created"},
		{[]string{"status", "--url", urls}, "n3"},
	} {
		output, err := exec.Command(program, step.args...).CombinedOutput()
		if err != nil || !strings.Contains(string(output), step.want) {
			t.Errorf("%s: %v, want %q in:\n%s", step.args[0], err, step.want, output)
		}
	}
	// Local counts may be a moment behind.
	eventually(t, 10*time.Second, "counting 300 users", func() error {
		counts, err := getCounts(t.Context(), c.nodes[0].base)
		if err == nil && (len(counts) != 1 || counts[0].UsersCount != 300) {
			err = fmt.Errorf("%v", counts)
		}
		return err
	})
}
