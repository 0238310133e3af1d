package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/wait"
	"headcount/node/internal/write"
)

// While shards split and move, no node ever counts a user twice or not at all, and all reads see the versions that
// they carry. With one replica of each shard, most reads go to other nodes.
func TestReadsStayExactThroughSplits(t *testing.T) {
	testenv.Slow(t)
	const users, shards = 300, 6
	c := newTestCluster(alone{t}, 3, 1)
	c.replicas = 1
	c.startAll()
	writeList := func(n *Node, title string) ([]ShardIndex, error) {
		var records []fsm.Record
		for i := range users { // only in this order do they leave the user there
			r := put(fmt.Sprint("u", i), title, nextWeek)
			records = append(records, fsm.Record{Op: fsm.OpDelete, ID: r.ID, Segment: r.Segment}, r)
		}
		return n.WriteAll(records, make([]fsm.Status, len(records)))
	}
	first, err := writeList(c.nodes["n2"], "all")
	if err != nil {
		t.Fatal(err)
	}
	mustSplit(t, c.nodes["n3"], shards)
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for id, n := range c.nodes {
		clients.Go(func() {
			for ; ctx.Err() == nil && !t.Failed(); wait.Pause(ctx, 5*time.Millisecond) {
				wantEveryRead(t, n, Read{Min: first}, "all", users)
			}
		})
		clients.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				version, err := writeList(n, id)
				wantEveryRead(t, c.nodes["n2"], Read{Min: version}, id, users)
				_, _, emptyErr := n.Empty([]byte(id))
				wantEveryRead(t, c.nodes["n3"], Read{Linearizable: true}, id, 0)
				if err := errors.Join(err, emptyErr); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for id, n := range c.nodes {
		eventually(t, id+" holds its replicas", func() bool {
			core := n.shards.Core()
			return len(core.Established()) == shards && len(core.Replicas()) == shards/3 && !slices.ContainsFunc(core.Placed, cluster.Shard.IsMoving)
		}, func() any { return n.document.Newest().Shards })
	}
}

// wantEveryRead wants a segment to have so many users, all of whom are in the segment "all".
func wantEveryRead(t *testing.T, n *Node, r Read, title string, want int64) {
	count, countErr := n.Count(r, []byte(title))
	now, nowErr := n.Counts(r)
	later, laterErr := n.CountsAt(r, time.Now().Unix()+3600)
	points, forecastErr := n.Forecast(r, []byte(title), 0, 1)
	user, userErr := n.User(r, fmt.Append(nil, "u", rand.IntN(100)))
	if err := errors.Join(countErr, nowErr, laterErr, forecastErr, userErr); err != nil {
		t.Errorf("%s: %v", n.options.Self.ID, err)
		return
	}
	listed := func(v *CountsView) bool {
		return slices.Contains(v.Segments, SegmentCount{Title: title, UsersCount: want}) || want == 0
	}
	isIn := slices.ContainsFunc(user, func(m fsm.Membership) bool { return m.Segment == title })
	if count != want || !listed(now) || !listed(later) || points[0].UsersCount != want || isIn != (want > 0) {
		t.Errorf("%s of %s: %d, %v, %v, %v, a user in %v; want %d", n.options.Self.ID, title, count, now.Segments, later.Segments, points, user, want)
	}
	if o, err := n.Overlap(t.Context(), r, []string{title, "none"}); err != nil || o.Union != want {
		t.Errorf("the overlap is %+v (%v), want %d", o, err, want)
	}
	if a, err := n.Audience(t.Context(), r, parse(t, title+" AND all"), 0, true); err != nil || a.UsersCount != want {
		t.Errorf("the audience is %+v (%v), want %d", a, err, want)
	}
}

// A write that is queued for the parent arrives at the shard that has the user now, once.
func TestMovedWritesAreSentOn(t *testing.T) {
	c := newTestCluster(t, 1, 1)
	c.replicas = 1
	c.startAll()
	n := c.nodes["n1"]
	if err := n.Split(4); err != nil {
		t.Fatal(err)
	}
	eventually(t, "four shards", func() bool { return len(n.shards.Core().Established()) == 4 }, func() any { return n.document.Newest().Shards })
	core := n.shards.Core()
	settings := func() fsm.Settings { return core.Shards[3].Replica.Load().Machine.Stats().Settings }
	eventually(t, "each has a quarter of the outbox", func() bool { return settings().OutboxBytesMax == 1<<28 }, func() any { return settings() })
	var writing sync.WaitGroup
	for i := range 100 {
		r := put(fmt.Sprint("u", i), "s", nextWeek)
		writing.Add(1)
		if _, err := core.Shards[0].Add(write.Small, r, func(status fsm.Status, at ShardIndex, err error) {
			defer writing.Done()
			if err != nil || status != fsm.Created || at.Shard != core.ShardOf(r.ID).Number {
				t.Errorf("%s: %v at %v, %v", r.ID, status, at, err)
			}
		}, false); err != nil {
			t.Fatal(err)
		}
	}
	if writing.Wait(); c.count("n1", "s") != 100 {
		t.Errorf("%d users, want 100", c.count("n1", "s"))
	}
}

// Four nodes that hold everything keep two replicas of each shard from some moment on.
func TestAnExistingClusterGetsAPlacement(t *testing.T) {
	long(t)
	c := newTestCluster(t, 4, 2)
	c.startAll()
	for i := range 20 {
		mustWrite(t, c.nodes["n1"], put(fmt.Sprint("u", i), "s", nextWeek))
	}
	for _, n := range c.nodes {
		file := n.options.Settings
		file.Replicas = 2
		n.TakeFile(file)
	}
	for id, n := range c.nodes {
		eventually(t, id+" holds one shard", func() bool { return len(n.shards.Core().Replicas()) == 1 }, func() any { return n.document.Newest().Shards })
		if got := c.count(id, "s"); got != 20 {
			t.Errorf("%s counts %d users, want 20", id, got)
		}
	}
}

// A shard moves away from a node and back while that node does not follow the document. It would delete its replica
// when it does.
func TestAReplicaThatMayBeDeletedGetsNoVote(t *testing.T) {
	long(t)
	c := newTestCluster(t, 3, 1)
	c.replicas = 3
	c.startAll()
	n, late := c.nodes["n1"], c.nodes["n3"]
	placed := func() cluster.Shard { return n.document.Newest().Shard(0) }
	await := func(what string, f func() bool) { eventually(t, what, f, func() any { return placed() }) }
	group := n.shards.Core().Shards[0].Replica.Load().Group
	await("n1 leads", func() bool { return !placed().New && group.IsLeader() })
	late.shards.Renewing.Lock()
	follow := sync.OnceFunc(late.shards.Renewing.Unlock)
	defer follow()
	if err := n.topology.Propose(t.Context(), cluster.Command{Move: &cluster.Move{Voters: []string{"n1", "n2"}}}); err != nil {
		t.Fatal(err)
	}
	await("n3 is added again", func() bool { return len(placed().Arriving) == 1 && len(group.Servers()) == 3 })
	if c.awaitServersHeld(); len(group.Voters()) != 2 {
		t.Error("n3 votes")
	}
	follow()
	await("n3 votes", func() bool { return placed().StaysOn("n3") })
}
