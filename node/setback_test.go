package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/node/internal/datadir"
	"headcount/node/internal/peers"
)

// setBack puts an older copy in the place of a stopped node's data directory.
func (c *testCluster) setBack(id, older string) {
	c.t.Helper()
	data := filepath.Join(c.dir, id)
	if err := errors.Join(os.RemoveAll(data), os.Rename(older, data)); err != nil {
		c.t.Fatal(err)
	}
}

// copyRunning copies the data directory of a node, which then starts again, and waits until the running nodes know that.
func (c *testCluster) copyRunning(a Addresses) (older string) {
	c.t.Helper()
	c.stop(a.ID)
	older, _ = c.copyNode(a.ID)
	epoch := c.start(a, "").dir.Stamp().Epoch
	c.awaitReady()
	for id, n := range c.nodes {
		eventually(c.t, id+" has seen the start", func() bool { return id == a.ID || n.dir.Seen()[a.ID].Epoch == epoch }, func() any { return n.dir.Seen() })
	}
	return older
}

func (c *testCluster) putUsers(id string, from, to int) {
	c.t.Helper()
	for i := from; i < to; i++ {
		var err error
		eventually(c.t, "a write", func() bool {
			_, _, err = c.nodes[id].Write(put(fmt.Sprint(i), "s", nextWeek))
			return err == nil
		}, func() any { return err })
	}
}

// A copy of a disk that is made while its node runs shows no start. The others have seen it go on all the same.
func TestStampsAdvanceWithTheLog(t *testing.T) {
	long(t)
	c := newTestCluster(t, 3, 1)
	c.startAll()
	n1, n3 := c.nodes["n1"], c.nodes["n3"]
	before := n3.dir.Stamp()
	c.putUsers("n1", 0, 1)
	eventually(t, "n1 has a later stamp of n3 on disk", func() bool { return n1.dir.Seen()["n3"].Step > before.Step }, func() any { return n1.dir.Seen() })
}

// The copy is from before a split, so the node has nothing of the child, in which it votes.
func TestAnOlderDiskHasNoVoteInAnyShard(t *testing.T) {
	testenv.Slow(t)
	c := newTestCluster(t, 3, 1)
	c.replicas = 3
	c.startAll()
	older := c.copyRunning(c.addresses[2])
	c.putUsers("n1", 0, 20)
	n1 := c.nodes["n1"]
	eventually(t, "the split is done", func() bool {
		_ = n1.Split(2) // it is refused until all nodes are heard
		return len(n1.shards.Core().Established()) == 2
	}, func() any { return n1.document.Newest().Shards })
	c.awaitStrength()
	c.stop("n3")
	c.setBack("n3", older)
	var heals atomic.Bool
	for _, n := range c.nodes {
		n.peers.Transport.Handle(peers.KindDemote, func(ctx context.Context, request []byte) ([]byte, error) {
			if !heals.Load() && bytes.Contains(request, []byte("shard-")) {
				return nil, errors.New("not yet")
			}
			return n.groups.AnswerDemotion(ctx, request)
		})
	}
	n3 := c.start(c.addresses[2], "")
	for shard := range 2 {
		wantReason(t, n3, fmt.Sprintf("shard %d is damaged here (%s is an older copy", shard, n3.dir.Path))
	}
	heals.Store(true)
	c.awaitReady()
	if got := c.count("n3", "s"); got != 20 {
		t.Errorf("n3 counts %d of 20", got)
	}
}

// The node has opened its groups before any other could tell it.
func TestAnOlderDiskEndsItsProcessBeforeItVotes(t *testing.T) {
	c := newTestCluster(t, 3, 1)
	c.startAll()
	older := c.copyRunning(c.addresses[2])
	c.stop("n2")
	c.putUsers("n1", 0, 20)
	c.stop("n1")
	c.stop("n3")
	c.setBack("n3", older)
	ended := make(chan error, 100) // requests may come at once
	n3, gossip, err := c.open(c.addresses[2], "", filepath.Join(c.dir, "n3"), func(err error) { ended <- err })
	if err != nil {
		t.Fatal(err)
	}
	c.nodes["n3"], c.gossips["n3"] = n3, gossip
	if n3.peers.HasMet("n2") {
		t.Error("n3 would vote for n2, of which it has heard nothing")
	}
	c.start(c.addresses[1], "")
	if err := <-ended; !strings.Contains(err.Error(), "older copy of the data directory that node n2 has known") {
		t.Error(err)
	}
	c.stop("n3")
	wantReason(t, c.start(c.addresses[2], ""), "older copy")
}

// Only the node that is away has seen the later start. By its return the older disk has elected a leader.
func TestEvidenceThatComesTooLateIsAFinding(t *testing.T) {
	long(t)
	c := newTestCluster(t, 3, 1)
	c.startAll()
	c.awaitVoters()
	c.stop("n2")
	older := c.copyRunning(c.addresses[2])
	c.putUsers("n1", 0, 20)
	away := c.nodes["n1"]
	before := away.document.Newest().Revision
	eventually(t, "n1 has applied a change of the document", func() bool {
		_ = away.topology.Propose(t.Context(), cluster.Command{Finding: &finding.Change{Clear: &Finding{}}}) // it is repeated
		return away.document.Applied().Revision > before
	}, func() any { return before })
	c.count("n1", "s") // so that it has applied the writes
	c.stop("n1")
	c.stop("n3")
	c.setBack("n3", older)
	for range 3 { // elections, so that n1 is not in the latest term
		c.start(c.addresses[1], "")
		n3 := c.start(c.addresses[2], "")
		c.awaitReady()
		eventually(t, "n3 has caught up", func() bool { return n3.dir.CaughtUpAfter(datadir.Stamp{Epoch: n3.dir.Stamp().Epoch - 1}) }, func() any { return nil })
		c.stop("n2")
		c.stop("n3")
	}
	c.start(c.addresses[1], "")
	c.start(c.addresses[2], "")
	c.awaitReady()
	n1 := c.start(c.addresses[0], "")
	for id, n := range c.nodes {
		eventually(t, id+" shows the loss on n1 and n3", func() bool {
			list := shown(n, finding.WritesLost)
			return len(list) == 2 && list[0].Node == "n1" && list[1].Node == "n3"
		}, func() any { return n.Status().Findings })
	}
	eventually(t, "n1 keeps both groups", func() bool { return len(n1.groups.Findings()) == 2 }, func() any { return n1.groups.Findings() })
	c.putUsers("n2", 20, 21)
}
