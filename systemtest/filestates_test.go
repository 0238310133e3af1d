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
	{name: "split", before: func(s *scene) { s.operate("split", "2", "--url", s.away.base) }},
	{name: "move", before: (*scene).move},
	{name: "restore", before: (*scene).restore},
	{name: "to-bolt", after: func(s *scene) { s.purge(); s.convert("bolt") }},
	{name: "to-wal", logStore: "bolt", after: func(s *scene) { s.snapshot(); s.convert("wal") }},
	{name: "journal", shards: 4},
}

// scene is three stopped nodes. The last writes are on victim and away, and not on behind.
type scene struct {
	*cluster
	away, victim, behind *node
	want                 model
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
	c := startCluster(t, settings{shards: max(state.shards, 1), raft: raft, postgresURL: state.postgresURL})
	s := &scene{cluster: c, away: c.nodes[0], victim: c.nodes[1], behind: c.nodes[2], want: model{}, saved: t.TempDir()}
	writeMany(t, s.away, "first", 100, s.want)
	s.keepEarlyCopy()
	if state.before != nil {
		state.before(s)
	}
	for _, n := range s.nodes {
		eventually(t, time.Minute, n.id+" being fit", func() error { return get(t.Context(), n.base+"/readyz/full", new(any)) })
	}
	eventually(t, 20*time.Second, "the victim's start being noted", s.checkStartSeen)
	s.kill(s.behind)
	s.pause(s.victim)
	s.copy(s.victim.data, filepath.Join(s.saved, "late"))
	s.resume(s.victim)
	writeMany(t, s.away, "last", 50, s.want)
	if state.after != nil {
		state.after(s)
	}
	for _, n := range s.running() { // they know by now that the writes are committed
		eventually(t, 20*time.Second, "the last writes on "+n.id, func() error { return compareCounts(n, s.want) })
	}
	s.kill(s.away, s.victim)
	for _, n := range s.nodes {
		s.copy(n.data, filepath.Join(s.saved, n.id))
	}
	return s
}

func (s *scene) keepEarlyCopy() {
	s.kill(s.victim)
	s.copy(s.victim.data, filepath.Join(s.saved, "early"))
	s.start(s.victim)
	s.waitReady(s.nodes...)
}

// checkStartSeen fails until behind has the victim's epoch on its disk.
func (s *scene) checkStartSeen() error {
	own, err := os.ReadFile(filepath.Join(s.victim.data, "identity.json"))
	seen, seenErr := os.ReadFile(filepath.Join(s.behind.data, "identity.json"))
	_, epoch, _ := strings.Cut(string(own), `"epoch": `)
	if epoch, _, _ = strings.Cut(epoch, ","); err == nil && seenErr == nil && !strings.Contains(string(seen), `"epoch": `+epoch) {
		return fmt.Errorf("%s has not noted epoch %s", s.behind.id, epoch)
	}
	return errors.Join(err, seenErr)
}

// copy replaces a file or a directory. The copy is sparse, because most of a log's segment is zeros.
func (s *scene) copy(from, to string) {
	s.t.Helper()
	if err := os.RemoveAll(to); err != nil {
		s.t.Fatal(err)
	}
	if output, err := exec.Command("cp", "-a", "--sparse=always", from, to).CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, output)
	}
}

// operate repeats a command until it succeeds.
func (s *scene) operate(args ...string) {
	eventually(s.t, time.Minute, args[0], func() error {
		if got := runTool(s.t, args...); got.status != 0 {
			return errors.New(got.stderr)
		}
		return nil
	})
}

func (s *scene) reboot(n *node) {
	s.kill(n)
	s.start(n)
	s.waitReady(n)
}

// awaitLogged does something until the victim has logged some words once more.
func (s *scene) awaitLogged(words string, do func()) {
	times := func() int {
		log, _ := os.ReadFile(s.victim.log) // without it, the wait fails
		return strings.Count(string(log), words)
	}
	before := times()
	eventually(s.t, time.Minute, words, func() error {
		if do(); times() == before {
			return errors.New("it is not logged")
		}
		return nil
	})
}

func (s *scene) snapshot() {
	s.awaitLogged(`"snapshot taken"`, func() { writeMany(s.t.(*testing.T), s.away, fmt.Sprint(len(s.want)), 500, s.want) })
}

// purge leaves the victim with one snapshot that has all writes, and no further purge due.
func (s *scene) purge() {
	s.operate("set", "cluster.purge_within", "10s", "--url", s.victim.base)
	s.awaitLogged("files purged", func() {})
	s.operate("set", "cluster.purge_within", "7d", "--url", s.victim.base)
}

func (s *scene) convert(logStore string) {
	s.settings.raft["log_store"] = logStore
	s.reboot(s.victim)
}

// move has a new node take the victim's place, and get the shard as a snapshot.
func (s *scene) move() {
	s.purge()
	old := s.victim
	s.victim = s.addNode()
	s.start(s.victim)
	s.operate("join", s.victim.id, s.victim.peer, "--replace", old.id, "--url", s.away.base)
	s.kill(old)
	s.nodes = []*node{s.away, s.behind, s.victim}
	s.keepEarlyCopy()
}

// restore has the victim begin a new cluster from a backup, which the others join.
func (s *scene) restore() {
	file := filepath.Join(s.saved, "backup")
	runTool(s.t, "backup", "--url", s.away.base, "--to", file).want(s.t, 0, "wrote")
	s.kill(s.nodes...)
	for _, n := range s.nodes {
		if err := os.RemoveAll(n.data); err != nil {
			s.t.Fatal(err)
		}
	}
	s.offline(s.victim, "restore", file).want(s.t, 0, "done")
	s.copy(s.victim.data, filepath.Join(s.saved, "early"))
	s.startAll()
	s.waitReady(s.nodes...)
}
