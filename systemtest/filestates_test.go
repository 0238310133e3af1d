package systemtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// dirState is a state that the product can leave a data directory in.
type dirState struct {
	name        string
	shards      int    // 0: one
	logStore    string // "": the default
	postgresURL string
	// before runs with all nodes up. after runs once the last writes are made, which one node lacks. Both may be nil.
	before, after func(*scene)
}

var dirStates = []dirState{
	{name: "fresh"},
	{name: "snapshot", after: (*scene).snapshot},
	{name: "purge", after: (*scene).purge},
	{name: "purge-restart", before: (*scene).purge, after: func(s *scene) { s.purge(); s.reboot(s.victim) }},
	{name: "purge-bolt", logStore: "bolt", after: (*scene).purge},
	{name: "split", before: func(s *scene) { s.operate("split", "2", "--url", s.away.Base) }},
	{name: "move", before: (*scene).move},
	{name: "restore", before: (*scene).restore},
	{name: "to-bolt", after: func(s *scene) { s.purge(); s.convert("bolt") }},
	{name: "to-wal", logStore: "bolt", after: func(s *scene) { s.snapshot(); s.convert("wal") }},
	{name: "journal", shards: 4},
}

// scene is three stopped nodes. The last writes are on victim and away, and not on behind.
type scene struct {
	*harness.Cluster
	away, victim, behind *harness.Node
	want                 workload.Model
	saved                string // has a copy of each data directory by its node's ID, and the victim's "early" and "late" ones
}

// newScene brings the victim's directory into a state. Its early copy is from before the state and from an earlier
// start, which the others have seen. Its late copy is from just before the last writes, when behind was down already.
func newScene(t *testing.T, state dirState) *scene {
	raft := map[string]string{
		"heartbeat_timeout": "500ms", "election_timeout": "500ms", "leader_lease_timeout": "400ms", "snapshot_bytes": "64KiB", "trailing_bytes": "64KiB",
	}
	if state.logStore != "" {
		raft["log_store"] = state.logStore
	}
	c := harness.StartCluster(t, harness.Settings{Shards: max(state.shards, 1), Raft: raft, PostgresURL: state.postgresURL})
	s := &scene{Cluster: c, away: c.Nodes[0], victim: c.Nodes[1], behind: c.Nodes[2], want: workload.Model{}, saved: t.TempDir()}
	workload.WriteMany(t, s.away, "first", 100, s.want)
	s.keepEarlyCopy()
	if state.before != nil {
		state.before(s)
	}
	for _, n := range s.Nodes {
		harness.Eventually(t, time.Minute, n.ID+" being fit", func() error { return harness.Get(t.Context(), n.Base+"/readyz/full", new(any)) })
	}
	harness.Eventually(t, 20*time.Second, "the victim's start being noted", s.checkStartSeen)
	s.Kill(s.behind)
	s.Pause(s.victim)
	s.copy(s.victim.Data, filepath.Join(s.saved, "late"))
	s.Resume(s.victim)
	workload.WriteMany(t, s.away, "last", 50, s.want)
	if state.after != nil {
		state.after(s)
	}
	for _, n := range s.Running() { // they know by now that the writes are committed
		harness.Eventually(t, 20*time.Second, "the last writes on "+n.ID, func() error { return workload.CompareCounts(n, s.want) })
	}
	s.Kill(s.away, s.victim)
	for _, n := range s.Nodes {
		s.copy(n.Data, filepath.Join(s.saved, n.ID))
	}
	return s
}

func (s *scene) keepEarlyCopy() {
	s.Kill(s.victim)
	s.copy(s.victim.Data, filepath.Join(s.saved, "early"))
	s.Start(s.victim)
	s.WaitReady(s.Nodes...)
}

// checkStartSeen fails until behind has the victim's epoch on its disk.
func (s *scene) checkStartSeen() error {
	own, err := os.ReadFile(filepath.Join(s.victim.Data, "identity.json"))
	seen, seenErr := os.ReadFile(filepath.Join(s.behind.Data, "identity.json"))
	_, epoch, _ := strings.Cut(string(own), `"epoch": `)
	if epoch, _, _ = strings.Cut(epoch, ","); err == nil && seenErr == nil && !strings.Contains(string(seen), `"epoch": `+epoch) {
		return fmt.Errorf("%s has not noted epoch %s", s.behind.ID, epoch)
	}
	return errors.Join(err, seenErr)
}

// copy replaces a file or a directory. The copy is sparse, because most of a log's segment is zeros.
func (s *scene) copy(from, to string) {
	s.T.Helper()
	if err := os.RemoveAll(to); err != nil {
		s.T.Fatal(err)
	}
	if output, err := exec.Command("cp", "-a", "--sparse=always", from, to).CombinedOutput(); err != nil {
		s.T.Fatalf("%v: %s", err, output)
	}
}

// operate repeats a command until it succeeds.
func (s *scene) operate(args ...string) {
	harness.Eventually(s.T, time.Minute, args[0], func() error {
		if got := harness.Command(s.T, args...); got.Status != 0 {
			return errors.New(got.Stderr)
		}
		return nil
	})
}

func (s *scene) reboot(n *harness.Node) {
	s.Kill(n)
	s.Start(n)
	s.WaitReady(n)
}

// awaitLogged does something until the victim has logged some words once more.
func (s *scene) awaitLogged(words string, do func()) {
	times := func() int {
		log, _ := os.ReadFile(s.victim.Log) // without it, the wait fails
		return strings.Count(string(log), words)
	}
	before := times()
	harness.Eventually(s.T, time.Minute, words, func() error {
		if do(); times() == before {
			return errors.New("it is not logged")
		}
		return nil
	})
}

func (s *scene) snapshot() {
	s.awaitLogged(`"snapshot taken"`, func() { workload.WriteMany(s.T.(*testing.T), s.away, fmt.Sprint(len(s.want)), 500, s.want) })
}

// purge leaves the victim with one snapshot that has all writes, and no further purge due.
func (s *scene) purge() {
	s.operate("set", "cluster.purge_within", "10s", "--url", s.victim.Base)
	s.awaitLogged("files purged", func() {})
	s.operate("set", "cluster.purge_within", "7d", "--url", s.victim.Base)
}

func (s *scene) convert(logStore string) {
	s.Settings.Raft["log_store"] = logStore
	s.reboot(s.victim)
}

// move has a new node take the victim's place, and get the shard as a snapshot.
func (s *scene) move() {
	s.purge()
	old := s.victim
	s.victim = s.AddNode()
	s.Start(s.victim)
	s.operate("join", s.victim.ID, s.victim.Peer, "--replace", old.ID, "--url", s.away.Base)
	s.Kill(old)
	s.Nodes = []*harness.Node{s.away, s.behind, s.victim}
	s.keepEarlyCopy()
}

// restore has the victim begin a new cluster from a backup, which the others join.
func (s *scene) restore() {
	file := filepath.Join(s.saved, "backup")
	harness.Command(s.T, "backup", "--url", s.away.Base, "--to", file).Want(s.T, 0, "wrote")
	s.Kill(s.Nodes...)
	for _, n := range s.Nodes {
		if err := os.RemoveAll(n.Data); err != nil {
			s.T.Fatal(err)
		}
	}
	s.Offline(s.victim, "restore", file).Want(s.T, 0, "done")
	s.copy(s.victim.Data, filepath.Join(s.saved, "early"))
	s.StartAll()
	s.WaitReady(s.Nodes...)
}
