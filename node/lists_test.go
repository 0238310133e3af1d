package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/wait"
	"headcount/node/internal/fitness"
	"headcount/node/internal/groups"
)

// newUsers returns records that put count new users into a segment.
func newUsers(segment string, count int) []fsm.Record {
	records := make([]fsm.Record, count)
	for i := range records {
		records[i] = put(fmt.Sprintf("%s-%d", segment, i), segment, nextWeek)
	}
	return records
}

// upload puts new users into a segment.
func (c *testCluster) upload(on *Node, segment string, users int) {
	c.t.Helper()
	mustWriteAll(c.t, on, newUsers(segment, users))
}

func TestListIsEmptiedInAllShards(t *testing.T) {
	c := newTestCluster(t, 3, 4)
	c.startAll()
	c.upload(c.nodes["n1"], "sports", 100)
	var status fsm.Status
	var at []ShardIndex
	mayBeEmpty := false
	empty := func() (err error) {
		status, at, err = c.nodes["n2"].Empty([]byte("sports"))
		mayBeEmpty = mayBeEmpty || errors.As(err, new(*Unknown))
		return err
	}
	mustSucceed(t, empty)
	emptied := status == fsm.Emptied || mayBeEmpty && status == fsm.Absent
	if !emptied || len(at) != 4 {
		t.Fatalf("emptying: %v, %v", status, at)
	}
	if n, err := c.nodes["n3"].Count(Read{Min: at}, []byte("sports")); n != 0 || err != nil {
		t.Errorf("%d users are left, %v", n, err)
	}
	mustSucceed(t, empty)
	if status != fsm.Absent {
		t.Errorf("emptying again: %v", status)
	}
	c.sameEverywhere()
}

// Requests for the same replacement come from all nodes at once, and again when it is done.
func TestListIsReplacedOnce(t *testing.T) {
	long(t)
	c := newTestCluster(t, 3, 4)
	c.startAll()
	replace := func(n *Node) ([]ShardIndex, error) { // like throughElections, but for any goroutine
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
			at, err := n.Replace([]byte("sports"), []byte("sports-new"), nil)
			if !mayBeAnElection(err) || time.Now().After(deadline) {
				return at, err
			}
		}
	}
	for size := 50; size < 60; size++ {
		c.upload(c.nodes["n1"], "sports-new", size)
		var asking sync.WaitGroup
		for id, n := range c.nodes {
			asking.Go(func() {
				at, err := replace(n)
				if errors.As(err, new(*NotFound)) {
					return // another request was faster
				}
				if err != nil {
					t.Errorf("replacing on %s: %v", id, err)
					return
				}
				if n, err := c.nodes["n3"].Count(Read{Min: at}, []byte("sports")); n != int64(size) || err != nil {
					t.Errorf("%d users after the replacement on %s, %v, want %d", n, id, err, size)
				}
			})
		}
		asking.Wait()
		for _, n := range c.nodes { // until then, a request would join it
			eventually(t, "the replacement's end", func() bool {
				return n.document.Applied().Replacement == nil && n.groups.Cluster().Status().Applied == n.groups.Cluster().LastIndex()
			}, func() any { return n.document.Applied() })
		}
		_, err := replace(c.nodes["n2"])
		if _, ok := errors.AsType[*NotFound](err); !ok {
			t.Errorf("a replacement with what is gone: %v", err)
		}
		if n := c.count("n1", "sports"); n != int64(size) {
			t.Fatalf("%d users, want %d", n, size)
		}
	}
	c.sameEverywhere()
}

// A node dies that has begun a replacement.
func TestReplacementIsFinishedByNextLeader(t *testing.T) {
	c := newTestCluster(t, 3, 4)
	c.startAll()
	c.upload(c.nodes["n1"], "sports", 30)
	c.upload(c.nodes["n1"], "sports-new", 40)
	leader := ""
	eventually(t, "a leader of the cluster group", func() bool { leader, _ = c.nodes["n1"].groups.Cluster().Leader(); return leader != "" }, func() any { return leader })
	n := c.nodes[leader]
	begin := cluster.Replacement{Title: "sports", With: "sports-new"}
	var err error
	eventually(t, "the replacement is in the document", func() bool { // which changes as nodes become members
		begin.Number = n.document.Applied().Revision + 1
		err = n.topology.Apply(t.Context(), cluster.Command{BeginReplacement: &begin})
		return err == nil
	}, func() any { return err })
	c.stop(leader)
	for id, n := range c.nodes {
		eventually(t, "the replacement has left the document", func() bool {
			state := n.document.Applied()
			return state.Revision >= begin.Number && state.Replacement == nil
		}, func() any { return n.document.Applied() })
		if got := c.count(id, "sports"); got != 40 {
			t.Errorf("%d users on %s, want 40", got, id)
		}
	}
}

// Leaderships of all groups move while lists are replaced again and again.
func TestListsAreReplacedWhileLeadershipsMove(t *testing.T) {
	long(t)
	c := newTestCluster(t, 3, 2)
	c.startAll()
	stop := make(chan struct{})
	var moving sync.WaitGroup
	defer moving.Wait()
	defer close(stop)
	moving.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(50 * time.Millisecond):
			}
			for _, n := range c.nodes {
				if all := n.groups.All(); all[i%len(all)].IsLeader() {
					n.groups.HandOver(t.Context(), all[i%len(all)], fitness.Unable, groups.AnyVoter)
				}
			}
		}
	})
	for round := range 15 {
		size := 20 + round
		c.upload(c.nodes["n1"], "sports-new", size)
		n := c.nodes[fmt.Sprintf("n%d", 1+round%3)]
		for {
			_, err := n.Replace([]byte("sports"), []byte("sports-new"), nil)
			var gone *NotFound
			if err == nil || errors.As(err, &gone) { // an attempt before it has done it
				break
			}
			t.Logf("round %d: %v", round, err)
		}
		if got := c.count("n2", "sports"); got != int64(size) {
			t.Fatalf("%d users after round %d, want %d", got, round, size)
		}
	}
}

func TestReadersSeeTheOldListOrTheNew(t *testing.T) {
	c := newTestCluster(t, 3, 4)
	c.adjust = func(o *Options) { o.WriteTimeout = time.Minute } // the readers may leave little of a busy machine
	c.startAll()
	ctx, stop := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop()
	for _, n := range c.nodes {
		readers.Go(func() {
			wait.Every(ctx, time.Millisecond, func() {
				if count, _ := n.Count(Read{}, []byte("sports")); count%1000 != 0 {
					t.Errorf("a reader counts %d users", count)
					stop()
				}
			})
		})
	}
	for round := range 6 {
		c.upload(c.nodes["n1"], "sports-new", 1000*(1+round%2))
		mustReplace(t, c.nodes["n2"], "sports", "sports-new")
	}
}

func TestRepeatedReplacementIgnoresALateWrite(t *testing.T) {
	c := newTestCluster(t, 3, 2)
	c.startAll()
	for i, users := range []int{100, 1} {
		n := c.nodes[fmt.Sprint("n", i+1)]
		c.upload(n, "sports-new", users)
		mustSucceed(t, func() error {
			_, err := n.Replace([]byte("sports"), []byte("sports-new"), []byte("key"))
			return err
		})
		if got := c.count("n3", "sports"); got != 100 {
			t.Fatalf("%d users, want 100", got)
		}
	}
}
