package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/internal/finding"
)

// shown returns the findings of a code that a node shows.
func shown(n *Node, code finding.Code) []Finding {
	return slices.DeleteFunc(n.Status().Findings, func(f Finding) bool { return f.Code != code })
}

// awaitFinding waits until every node shows one finding of a code, which concerns this node, and returns it.
func (c *testCluster) awaitFinding(code finding.Code, node string) (found Finding) {
	c.t.Helper()
	for id, n := range c.nodes {
		eventually(c.t, fmt.Sprintf("%s shows %s of %q", id, code, node), func() bool {
			list := shown(n, code)
			if len(list) != 1 {
				return false
			}
			found = list[0]
			return found.Node == node
		}, func() any { return n.Status().Findings })
	}
	return found
}

func (c *testCluster) awaitNoFinding(code finding.Code) {
	c.t.Helper()
	for id, n := range c.nodes {
		eventually(c.t, fmt.Sprintf("%s shows no %s", id, code), func() bool { return len(shown(n, code)) == 0 }, func() any { return shown(n, code) })
	}
}

// awaitRecord waits until every node has stored a record of a code.
func (c *testCluster) awaitRecord(code finding.Code) {
	c.t.Helper()
	for id, n := range c.nodes {
		eventually(c.t, fmt.Sprintf("%s stores %s", id, code), func() bool {
			return slices.ContainsFunc(n.document.Stored().Findings, func(r finding.Record) bool { return r.Code == code })
		}, func() any { return n.document.Stored().Findings })
	}
}

func (c *testCluster) restartAll() {
	c.t.Helper()
	for id := range c.nodes {
		c.stop(id)
	}
	c.startAll()
}

func (c *testCluster) dismiss(id string, code finding.Code) {
	c.t.Helper()
	var err error
	eventually(c.t, "it is dismissed", func() bool {
		err = c.nodes[id].Dismiss(string(code), "")
		return err == nil
	}, func() any { return err })
}

func TestDamageIsShownUntilItIsDismissed(t *testing.T) {
	long(t)
	c := startPlaced(t, 3, 1)
	damage := func() Finding {
		c.upload(c.nodes["n1"], "s", 1)
		c.sameEverywhere()
		alter(c.nodes["n2"].shards.Core().Shards[0].Replica.Load())
		found := c.awaitFinding(finding.ReplicaDamaged, "n2")
		c.awaitStrength()
		return found
	}
	damage()
	c.awaitRecord(finding.ReplicaDamaged)
	first := c.awaitFinding(finding.ReplicaDamaged, "n2")
	c.restartAll()
	if f := c.awaitFinding(finding.ReplicaDamaged, "n2"); f.Since != first.Since || !slices.Equal(f.Shards, []int{0}) || !f.Dismissible {
		t.Errorf("after a restart: %#v; before: %#v", f, first)
	}

	for code, want := range map[string]string{"node-down": "ends by itself", "damage": "those that can be", "outbox-full": "no such finding"} {
		if err := c.nodes["n3"].Dismiss(code, ""); !errors.As(err, new(*Refused)) || !strings.Contains(err.Error(), want) {
			t.Errorf("dismissing %s: %v", code, err)
		}
	}
	if err := c.nodes["n3"].Dismiss(string(finding.ReplicaDamaged), "n1"); !errors.As(err, new(*Refused)) {
		t.Errorf("dismissing it for another node: %v", err)
	}
	c.dismiss("n3", finding.ReplicaDamaged)
	if list := shown(c.nodes["n3"], finding.ReplicaDamaged); len(list) > 0 {
		t.Errorf("the node that has dismissed it shows %v", list)
	}
	c.awaitNoFinding(finding.ReplicaDamaged)
	c.awaitStrength()
	if again := damage(); again.Since <= first.Since {
		t.Errorf("the second damage is since %d, and the first was since %d", again.Since, first.Since)
	}
}

// The leader records resync-needed just as the resync ends. In either order, no other resync is asked for.
func TestARecordDoesNotOvertakeItsResync(t *testing.T) {
	n := startPlaced(t, 1, 1).nodes["n1"]
	record := func(round uint64) error {
		needed := finding.New(finding.ResyncNeeded, "set back").At(int64(round + 1))
		return n.topology.Record(t.Context(), finding.Change{Keep: &needed}, finding.Evidence{Resynced: round})
	}
	end := func(ctx context.Context, round uint64) error {
		return n.topology.Apply(ctx, cluster.Command{Resynced: &cluster.Resync{Indexes: []uint64{round + 1}}})
	}
	givenUp, giveUp := context.WithCancel(t.Context())
	giveUp()
	const rounds = 40
	for round := range uint64(rounds) {
		var ended, recorded error
		var both sync.WaitGroup
		if round%4 == 0 {
			_ = end(givenUp, round) // it commits although nobody waits for that
		} else {
			both.Go(func() { ended = end(t.Context(), round) })
		}
		both.Go(func() { recorded = record(round) })
		both.Wait()
		if err := errors.Join(ended, recorded); err != nil {
			t.Fatal(err)
		}
		if n.document.Newest().AwaitsResync() {
			t.Fatalf("resync %d has ended, and another is needed", round+1)
		}
	}
	if err := record(rounds); err != nil || !n.document.Newest().AwaitsResync() {
		t.Errorf("a need that arose after the last resync is not recorded: %v", err)
	}
}

func TestASlowReplicaIsAFinding(t *testing.T) {
	long(t)
	c := startPlaced(t, 3, 1)
	n := c.nodes["n1"]
	c.upload(n, "s", 1)
	c.count("n3", "s")
	first, slow := n.shards.Core().Shards[0].Replica.Load(), c.nodes["n3"].shards.Core().Shards[0].Replica.Load()
	slowly, end := context.WithCancel(t.Context())
	var busy sync.WaitGroup
	t.Cleanup(busy.Wait)
	for range 3 { // so that one waits for the lock although the machine is busy
		busy.Go(func() {
			for slowly.Err() == nil {
				slow.Machine.Counts(0, func(string, int64) { time.Sleep(50 * time.Millisecond) })
			}
		})
	}
	busy.Go(func() {
		for i := 0; slowly.Err() == nil; i++ {
			if _, _, err := n.Write(put(fmt.Sprint(i), "s", nextWeek)); err != nil || first.Machine.Index() > slow.Machine.Index()+2000 {
				time.Sleep(50 * time.Millisecond)
			}
		}
	})
	if f := c.awaitFinding(finding.ReplicaBehind, "n3"); !slices.Equal(f.Shards, []int{0}) {
		t.Errorf("%#v", f)
	}
	end()
	c.awaitNoFinding(finding.ReplicaBehind)
}

// A cluster of two nodes in one zone gets a third in another zone, and then one in a zone of its own.
func TestFindingsOfThePlacement(t *testing.T) {
	long(t)
	c := newTestCluster(t, 2, 1)
	c.replicas = 3
	zones := map[string]string{"n1": "a", "n2": "a", "n3": "b", "n4": "c"}
	c.adjust = func(o *Options) { o.Zone, o.Release = zones[o.Self.ID], "v1" }
	c.startAll()
	c.awaitFinding(finding.ReplicasFew, "")
	join := func(id string) {
		c.addresses = append(c.addresses, c.newAddresses(id))
		c.start(c.addresses[len(c.addresses)-1], c.addresses[0].Peer)
		c.awaitReady()
	}

	join("n3")
	c.awaitNoFinding(finding.ReplicasFew)
	c.awaitFinding(finding.ZoneCrowded, "")
	if list := shown(c.nodes["n1"], finding.ReleasesDiffer); len(list) > 0 {
		t.Errorf("with one release: %v", list)
	}

	c.adjust = func(o *Options) { o.Zone, o.Release = zones[o.Self.ID], "v2" }
	join("n4")
	c.awaitNoFinding(finding.ZoneCrowded)
	c.awaitFinding(finding.NodeIdle, "")
	c.awaitFinding(finding.ReleasesDiffer, "")

	var err error
	eventually(t, "the node without a shard leaves", func() bool {
		s := c.nodes["n3"].document.Newest()
		idle := slices.DeleteFunc(s.NodeIDs(), s.Shard(0).IsOn)
		if len(idle) != 1 {
			return false
		}
		if err = c.nodes["n3"].Leave(idle[0]); err == nil {
			c.stop(idle[0])
		}
		return err == nil
	}, func() any { return err })
	c.awaitNoFinding(finding.NodeIdle)

	c.stop("n4")
	c.adjust = func(o *Options) { o.Zone, o.Release = zones[o.Self.ID], "v1" }
	c.startAgain("n4")
	c.awaitStrength()
	c.awaitNoFinding(finding.ReleasesDiffer)
}

func TestANodeThatIsAboutToStopIsAWeakness(t *testing.T) {
	c := startPlaced(t, 3, 1)
	c.nodes["n2"].Retire()
	n := c.nodes["n1"]
	eventually(t, "the others know", func() bool { return slices.Contains(n.Weaknesses(), "node n2 is not ready: it is stopping") }, func() any { return n.Weaknesses() })
}
