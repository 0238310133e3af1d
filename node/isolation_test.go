package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/node/internal/replica"
	"headcount/node/internal/write"
)

// startPlaced starts a cluster with three replicas of each shard, and waits until the preferred leaders lead.
func startPlaced(t *testing.T, nodes, shards int) *testCluster {
	c := newTestCluster(t, nodes, shards)
	c.replicas = 3
	c.startAll()
	c.awaitStrength()
	n := c.nodes["n1"]
	eventually(t, "all are members, and the preferred ones lead", func() bool {
		s := n.Status()
		return !slices.ContainsFunc(s.Shards, func(s ShardStatus) bool { return s.Leader != s.Voters[0] }) &&
			!slices.ContainsFunc(s.Nodes, func(s NodeStatus) bool { return s.State != cluster.Member })
	}, func() any { return n.Status() })
	return c
}

func (c *testCluster) awaitStrength() {
	c.t.Helper()
	for id, n := range c.nodes {
		eventually(c.t, id+" finds the cluster at full strength", func() bool { return len(n.Weaknesses()) == 0 }, func() any { return n.Weaknesses() })
	}
}

func (c *testCluster) startAgain(id string) *Node {
	return c.start(c.addresses[slices.IndexFunc(c.addresses, func(a Addresses) bool { return a.ID == id })], "")
}

// stopShard stops two nodes that hold shard 0, and that shard 1 can do without.
func (c *testCluster) stopShard() (stopped []string) {
	shards := c.nodes["n1"].document.Newest().Shards
	stopped = slices.DeleteFunc(slices.Clone(shards[0].Voters), shards[1].IsOn)[:2]
	for _, id := range stopped {
		c.stop(id)
	}
	return stopped
}

// userOf returns one that belongs to a shard.
func userOf(n *Node, shard uint32) string {
	for i := 0; ; i++ {
		if id := fmt.Sprint("user", i); n.shards.Core().ShardOf([]byte(id)).Number == shard {
			return id
		}
	}
}

func TestOneShardDownCostsThatShard(t *testing.T) {
	long(t)
	c := startPlaced(t, 5, 2)
	lost, kept := userOf(c.nodes["n1"], 0), userOf(c.nodes["n1"], 1)
	version := mustWriteAll(t, c.nodes["n1"], []fsm.Record{put(lost, "s", nextWeek), put(kept, "s", nextWeek)})
	for id := range c.nodes {
		c.count(id, "s")
	}
	survivors := c.nodes["n1"].document.Newest().Shards[1].Voters
	stopped := c.stopShard()
	check := func() {
		t.Helper()
		for id, n := range c.nodes {
			eventually(t, id+" refuses the shard's writes at once", func() bool { return n.shards.Core().Shards[0].CheckUp() != nil }, func() any { return n.Warnings() })
		}
		c.awaitReady()
		for id, n := range c.nodes {
			if warnings := fmt.Sprint(n.Warnings()); !strings.Contains(warnings, "shard 0 has no leader") || len(n.Weaknesses()) == 0 {
				t.Errorf("%s: warnings %s, weaknesses %q", id, warnings, n.Weaknesses())
			}
			if _, _, err := n.Write(put(lost, "s", nextWeek)); !errors.As(err, new(*NotApplied)) || !strings.Contains(err.Error(), stopped[0]) {
				t.Errorf("%s: a write to the shard that is down: %v", id, err)
			}
			if _, _, err := n.Empty([]byte("s")); !errors.As(err, new(*NotApplied)) {
				t.Errorf("%s: emptying a segment in some shards only: %v", id, err)
			}
			mustWrite(t, n, put(kept, "s", nextWeek))
			for _, r := range []Read{{}, {Linearizable: true}, {Min: version}} {
				if got, err := n.User(r, []byte(kept)); err != nil || len(got) != 1 {
					t.Errorf("%s: %+v of the other shard: %v, %v", id, r, got, err)
				}
			}
			if count, err := n.Count(Read{}, []byte("s")); err == nil && count != 2 {
				t.Errorf("%s counts %d of 2", id, count)
			}
			if all, one := n.Age(time.Now()), n.UserAge([]byte(kept)); all < replica.AgeMax-time.Second || one >= all {
				t.Errorf("%s: counts are %v old, and the other shard's users %v", id, all, one)
			}
		}
	}
	check()
	for _, id := range survivors {
		c.stop(id)
	}
	for _, id := range survivors {
		c.startAgain(id)
	}
	eventually(t, "they have opened their shards", func() bool {
		return !slices.ContainsFunc(survivors, func(id string) bool { return c.nodes[id].shards.Core() == nil })
	}, func() any { return nil })
	check()
	for _, id := range stopped {
		c.startAgain(id)
	}
	c.awaitStrength()
}

// The node's first counts come from a replica that has had no leader for a while.
func TestANodeThatStartsWhileAShardIsDownTellsTheAgeOfItsFirstCount(t *testing.T) {
	long(t)
	c := startPlaced(t, 5, 2)
	mustWrite(t, c.nodes["n1"], put(userOf(c.nodes["n1"], 0), "s", nextWeek))
	shards := c.nodes["n1"].document.Newest().Shards
	bystanders := slices.DeleteFunc(slices.Clone(shards[1].Voters), shards[0].IsOn)
	restarted, observer := bystanders[0], c.nodes[bystanders[1]]
	c.stopShard()
	downSince := time.Now()
	eventually(t, "the counts are old", func() bool { return observer.Age(time.Now()) > 3*time.Second }, func() any { return observer.Warnings() })

	c.stop(restarted)
	n := c.startAgain(restarted)
	var age, downFor time.Duration
	var err error
	eventually(t, "the node counts again", func() bool {
		downFor = time.Since(downSince)
		age = n.Age(time.Now()) // before the count, as the API asks
		_, err = n.Count(Read{}, []byte("s"))
		return err == nil
	}, func() any { return err })
	if age < downFor-time.Second {
		t.Errorf("the first count is said to be %v old, but its shard has been down for %v", age, downFor)
	}
}

func TestTheChildOfAShardThatIsDownRefusesWritesAtOnce(t *testing.T) {
	long(t)
	c := startPlaced(t, 5, 2)
	n := c.nodes[c.nodes["n1"].document.Newest().Shards[1].Voters[0]]
	c.stopShard()
	eventually(t, "the document has a split", func() bool {
		split := &cluster.Split{Parent: 0, Child: 2}
		for _, command := range []cluster.Command{{Split: split}, {Prepared: split}} { // as if the parent had gone down in between
			_ = n.topology.Propose(t.Context(), command) // the cluster group may be electing
		}
		return len(n.shards.Core().Shards) == 3
	}, func() any { return n.document.Newest().Shards })
	eventually(t, "a write to the child is refused unsent", func() bool {
		_, err := n.shards.Core().Shards[2].Add(write.Small, put(userOf(n, 2), "s", nextWeek), nil, false)
		return err != nil && strings.Contains(err.Error(), "shard 2 has had no leader")
	}, func() any { return n.Warnings() })
}

func TestShardsOpenWithoutTheClusterGroup(t *testing.T) {
	long(t)
	c := startPlaced(t, 6, 1)
	holders := c.nodes["n1"].document.Newest().Shards[0].Voters
	for id := range c.nodes {
		if !slices.Contains(holders, id) {
			c.stop(id)
		}
	}
	for round, restarted := range [][]string{holders[:1], holders} { // all: then nobody can tell them the time
		for _, id := range restarted {
			c.stop(id)
		}
		for _, id := range restarted {
			c.startAgain(id)
		}
		c.awaitReady()
		mustWrite(t, c.nodes[holders[0]], put(fmt.Sprint(round), "s", nextWeek))
		if got := c.count(holders[1], "s"); got != int64(round+1) {
			t.Errorf("%d users, want %d", got, round+1)
		}
	}
}

// A node has missed a split, and the cluster group cannot tell it.
func TestTheDocumentSpreadsWithoutTheClusterGroup(t *testing.T) {
	testenv.Slow(t)
	c := startPlaced(t, 4, 1)
	n := c.nodes["n1"]
	c.stop("n3")
	mustSplit(t, n, 2)
	eventually(t, "two shards", func() bool { return len(n.shards.Core().Established()) == 2 }, func() any { return n.document.Newest().Shards })
	c.stop("n4")
	c.stop("n2")
	eventually(t, "the cluster group has no leader", func() bool { return !n.groups.Cluster().IsLeader() }, func() any { return nil })
	late := c.startAgain("n3")
	eventually(t, "it knows the child", func() bool {
		core := late.shards.Core()
		return core != nil && len(core.Established()) == 2
	}, func() any { return late.document.Newest().Shards })
}

// splitAheadOf splits shard 0, while the late node routes by a document from before until follow is called.
func splitAheadOf(t *testing.T, n, late *Node) (follow func()) {
	t.Helper()
	parent, split := late.shards.Core().Shards[0].Replica.Load(), &cluster.Split{Child: 1}
	late.shards.Renewing.Lock()
	follow = sync.OnceFunc(late.shards.Renewing.Unlock)
	t.Cleanup(follow)
	var err error
	eventually(t, "the split begins", func() bool { // a repetition is refused, so only the document tells
		err = n.topology.Propose(t.Context(), cluster.Command{Split: split})
		s := n.document.Newest()
		return s.Preparing != nil || len(s.Shards) > 1
	}, func() any { return err })
	// The late node stops at the first change of the document. If that is another one, it never prepares, and the leader
	// would wait for it. A refusal says that the leader was sooner.
	if err := n.topology.Propose(t.Context(), cluster.Command{Prepared: split}); err != nil && !errors.As(err, new(*Refused)) {
		t.Fatal(err)
	}
	eventually(t, "the parent has split", func() bool { return parent.Machine.Shape().HasChild(1) }, func() any { return parent.Machine.Index() })
	return follow
}

func TestApplyingASplitDoesNotWaitForTheDocument(t *testing.T) {
	c := startPlaced(t, 3, 1)
	n, late := c.nodes["n1"], c.nodes["n3"]
	c.upload(n, "s", 100)
	c.stop("n2") // so the child needs the half of the late one
	follow := splitAheadOf(t, n, late)
	if _, err := late.reader.UnsortedCounts(); err == nil {
		t.Error("it takes the parent for the whole")
	}
	if count, err := late.CountAtOnce([]byte("s")); err == nil {
		t.Errorf("it counts %d in the parent alone", count)
	}
	follow()
	if got := c.count("n3", "s"); got != 100 || late.shards.Core().Shards[1].Replica.Load().Group.WasEmpty() {
		t.Errorf("%d of 100 users, or the child began empty", got)
	}
}

func TestAStuckReplacementCostsItsTwoTitles(t *testing.T) {
	long(t)
	c := startPlaced(t, 5, 2)
	for title, size := range map[string]int{"list": 30, "new": 40, "other": 50} {
		c.upload(c.nodes["n1"], title, size)
	}
	for id := range c.nodes {
		c.count(id, "other")
	}
	n := c.nodes[c.nodes["n1"].document.Newest().Shards[1].Voters[0]]
	stopped := c.stopShard()
	eventually(t, "one shard has the replacement", func() bool {
		_ = n.topology.Propose(t.Context(), cluster.Command{BeginReplacement: &cluster.Replacement{Title: "list", With: "new", Number: n.document.Newest().Revision + 1}})
		_, err := n.reader.UnsortedCounts()
		return err != nil
	}, func() any { return n.document.Newest() })
	count, countErr := n.Count(Read{}, []byte("other"))
	_, forecastErr := n.Forecast(Read{}, []byte("other"), 0, 1)
	_, historyErr := n.History(Read{}, []byte("other"), 0, 1)
	_, overlapErr := n.Overlap(t.Context(), Read{}, []string{"other", "none"})
	_, audienceErr := n.Audience(t.Context(), Read{}, parse(t, "other OR none"), 0, false)
	if err := errors.Join(countErr, forecastErr, historyErr, overlapErr, audienceErr); count != 50 || err != nil {
		t.Errorf("another segment: %d of 50, %v", count, err)
	}
	if _, err := n.Overlap(t.Context(), Read{}, []string{"other", "new"}); !errors.As(err, new(*Behind)) {
		t.Errorf("an overlap with the new list, which is half replaced: %v", err)
	}
	eventually(t, "a read of the list fails without waiting", func() bool {
		_, err := n.Count(Read{}, []byte("list"))
		return err != nil && strings.Contains(err.Error(), "shard 0 went down")
	}, func() any { return n.Warnings() })
	if _, err := n.Audience(t.Context(), Read{}, parse(t, "other"), 0, true); !errors.As(err, new(*Behind)) {
		t.Errorf("a ranking, which includes the list: %v", err)
	}
	if problems := fmt.Sprint(n.Status().Placement); !strings.Contains(problems, `["list"] by ["new"] waits for these shards`) {
		t.Errorf("the status does not name the replacement: %s", problems)
	}
	if titles := n.Status().PlacementSegments; !slices.Equal(titles, []string{"list", "new"}) {
		t.Errorf("only %q can be hidden from tokens", titles)
	}
	c.startAgain(stopped[0])
	if got := c.count(n.options.Self.ID, "list"); got != 40 {
		t.Errorf("%d users once the shard is back, want 40", got)
	}
}
