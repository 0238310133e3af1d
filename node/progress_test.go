package node

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/node/internal/replica"
)

// hold keeps a replica from applying anything until release is called. It goes on hearing its leader.
func hold(t *testing.T, n *Node, r *replica.Replica) (release func()) {
	held, released := make(chan struct{}), make(chan struct{})
	r.Machine.OnSplit(func(child uint32, build func() *fsm.Machine) {
		if r.Group.IsLeader() { // even a split does not excuse a leader
			r.BeginSplit()
		}
		close(held)
		<-released
		n.shards.Core().Shards[r.Shard].Adopt(r, child, build)
	})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	mustSplit(t, n, 4) // from three, which moves no preferred leader
	<-held
	return release
}

func TestAStalledReplicaIsNamedStopsAnsweringAndIsReplaced(t *testing.T) {
	long(t)
	c := startPlaced(t, 3, 3)
	n, leader := c.nodes["n3"], c.nodes["n1"]
	stalled := n.shards.Core().Shards[0].Replica.Load()
	release := hold(t, n, stalled)
	c.upload(leader, "s", 100)
	written := time.Now()
	eventually(t, "a mirror answers in its place", func() bool {
		now := time.Now()
		age := n.Age(now)
		count, err := n.Count(Read{}, []byte("s"))
		if err == nil && count != 100 && age < now.Sub(written) {
			t.Fatalf("it counts %d of 100 at an age of %v, %v after the write", count, age, now.Sub(written))
		}
		return count == 100
	}, func() any { return n.Warnings() })
	if ready, why := n.Ready(); !ready {
		t.Errorf("it counts right, and is not ready: %q", why)
	}
	if got := leader.Weaknesses(); !slices.ContainsFunc(got, func(w string) bool { return strings.Contains(w, "shard 0") && strings.Contains(w, "n3") }) {
		t.Errorf("the others do not name it: %q", got)
	}
	eventually(t, "it is given up", func() bool { return stalled.Damage() != nil }, func() any { return n.Warnings() })
	release()
	c.awaitStrength()
	if _, err := os.Stat(filepath.Join(n.dir.Groups(), "damaged-shard-0")); err != nil || c.count("n3", "s") != 100 {
		t.Errorf("it counts %d of 100; its old data: %v", c.count("n3", "s"), err)
	}
}

// The node returns alone, so it cannot catch up before the test has looked.
func TestAReplicaServesOnlyOnceItHasCaughtUp(t *testing.T) {
	long(t)
	c := startPlaced(t, 3, 1)
	c.stop("n3")
	c.upload(c.nodes["n1"], "s", 100)
	c.stop("n2")
	c.stop("n1")
	n := c.startAgain("n3")
	eventually(t, "its replica is open", func() bool {
		core := n.shards.Core()
		return core != nil && core.Shards[0].Whole() != nil
	}, func() any { return n.Warnings() })
	if n.shards.Core().Shards[0].Whole().Serves() {
		t.Fatal("it serves without the writes that it has missed")
	}
	c.startAgain("n1")
	c.startAgain("n2")
	c.awaitReady()
	if count, err := n.Count(Read{}, []byte("s")); err != nil || count != 100 {
		t.Errorf("it is ready, and counts %d of 100: %v", count, err)
	}
}

func TestAStalledLeaderHandsOver(t *testing.T) {
	long(t)
	c := startPlaced(t, 3, 3)
	stalled := c.nodes["n1"].shards.Core().Shards[0].Replica.Load()
	hold(t, c.nodes["n1"], stalled)
	eventually(t, "another leads", func() bool { return !stalled.Group.IsLeader() }, func() any { return nil })
	c.upload(c.nodes["n2"], "s", 100)
	if stalled.Damage() != nil {
		t.Error("writes had to wait until the replica was given up")
	}
}

func TestAMachineThatStaysLockedEndsTheProcess(t *testing.T) {
	long(t)
	c, ended := newTestCluster(t, 1, 1), make(chan error, 1)
	n, gossip, err := c.open(c.addresses[0], "", c.dir, func(err error) { ended <- err })
	if err != nil {
		t.Fatal(err)
	}
	c.nodes["n1"], c.gossips["n1"] = n, gossip
	c.awaitReady()
	c.upload(n, "s", 1)
	n.shards.Core().Shards[0].Replica.Load().Machine.Counts(0, func(string, int64) {
		n.Submit(put("ann", "s", nextWeek), func(fsm.Status, ShardIndex, error) {}) // waits for this reader, and all others for it
		eventually(t, "the process ends", func() bool { return len(ended) > 0 }, func() any { return nil })
	})
	if err := <-ended; !strings.Contains(err.Error(), "shard 0: its replica hangs") {
		t.Error(err)
	}
}
