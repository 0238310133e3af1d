package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/node/internal/replica"
	"headcount/raftgroup"
)

// testCluster is a cluster whose nodes run in this process, on real ports and real
// disks.
type testCluster struct {
	t         testing.TB
	dir       string
	shards    int
	election  time.Duration // without a word from a leader; who hears from no majority steps down after half of it
	founders  int
	replicas  int         // 0: as many as there are founders
	addresses []Addresses // of the founders first
	nodes     map[string]*Node
	gossips   map[string]*cluster.Gossip
	logged    logCounts

	bucketSeconds int64
	adjust        func(*Options) // nil: they are as in open
}

// everyMinute ticks at each minute.
type everyMinute struct{}

func (everyMinute) Next(t time.Time) time.Time { return t.Truncate(time.Minute).Add(time.Minute) }

// steady keeps leaderships although a busy machine holds all nodes up at times.
const steady = 2 * time.Second

// alone is a test that keeps the processors busy. Beside it, the nodes of other tests would miss heartbeats.
type alone struct{ *testing.T }

// newTestCluster makes a test a parallel one, unless it runs [alone]: clusters mostly wait.
func newTestCluster(t testing.TB, founders, shards int) *testCluster {
	if t, ok := t.(*testing.T); ok {
		t.Parallel()
	}
	c := &testCluster{
		t: t, dir: t.TempDir(), shards: shards, founders: founders, election: steady, bucketSeconds: 60,
		nodes: make(map[string]*Node), gossips: make(map[string]*cluster.Gossip),
	}
	for i := range founders {
		c.addresses = append(c.addresses, c.newAddresses(fmt.Sprintf("n%d", i+1)))
	}
	t.Cleanup(func() {
		for id := range c.nodes {
			c.stop(id)
		}
	})
	return c
}

func (c *testCluster) newAddresses(id string) Addresses {
	return Addresses{ID: id, HTTP: "127.0.0.1:1", Peer: freePort(c.t), Gossip: freePort(c.t)}
}

// The ports of these tests lie below those that the system gives to outgoing
// connections, or one of these might take a port before a node listens on it.
const portFirst, portLast = 12_000, 17_000

var portNext atomic.Int32

func init() { portNext.Store(int32(os.Getpid()) % (portLast - portFirst)) }

// freePort returns a loopback address on which nobody listens, TCP or UDP.
func freePort(t testing.TB) string {
	t.Helper()
	for range portLast - portFirst {
		if port := portFirst + portNext.Add(1)%(portLast-portFirst); testenv.PortsFree(int(port), 1) {
			return fmt.Sprintf("127.0.0.1:%d", port)
		}
	}
	t.Fatal("no port is free")
	return ""
}

func (c *testCluster) start(a Addresses, join string) *Node {
	c.t.Helper()
	n, gossip, err := c.open(a, join, filepath.Join(c.dir, a.ID), func(err error) { panic(err) })
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[a.ID], c.gossips[a.ID] = n, gossip
	return n
}

// open runs a node with a data directory.
func (c *testCluster) open(a Addresses, join, data string, fatal func(error)) (*Node, *cluster.Gossip, error) {
	c.t.Helper()
	// A PostgreSQL that another test has forked holds this process's closed sockets until its exec.
	var ln net.Listener
	var err error
	eventually(c.t, "the peer port is free", func() bool { ln, err = net.Listen("tcp", a.Peer); return err == nil }, func() any { return err })
	level := slog.LevelWarn
	if os.Getenv("HEADCOUNT_TEST_LOG") != "" {
		level = slog.LevelDebug
	}
	logger := slog.New(slog.NewMultiHandler(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: level}), &c.logged)).With("node", a.ID)
	var gossip *cluster.Gossip
	eventually(c.t, "the gossip port is free", func() bool {
		gossip, err = cluster.StartGossip(cluster.GossipConfig{Bind: a.Gossip, Cluster: "test", ID: a.ID, Logger: logger})
		return err == nil
	}, func() any { return err })
	o := Options{
		Release: "v1.2-" + a.ID,
		Self:    a, DataDir: data, Listener: ln, Gossip: gossip,
		Cluster: "test", Founders: c.addresses[:c.founders], Shards: c.shards, Replicas: cmp.Or(c.replicas, c.founders), BucketSeconds: c.bucketSeconds,
		Settings: cluster.Settings{SegmentsMax: 1000, HistoryPoints: 400, OutboxBytesMax: 1 << 30, TickSchedule: "every minute", TickTimeZone: "UTC"},
		Join:     join, VotersMax: 7, WriteTimeout: 5 * time.Second, QueueBytesMax: 8 << 20, SkewMax: time.Second,
		Raft: raftgroup.Config{
			HeartbeatTimeout: c.election, ElectionTimeout: c.election, LeaderLeaseTimeout: c.election / 2,
			SnapshotBytes: 64 << 20, TrailingBytes: 1 << 20, DiskStallMax: time.Minute, LogStore: raftgroup.LogInWAL,
		},
		Schedule: func(string, string) (Schedule, error) { return everyMinute{}, nil },
		Fatal:    fatal,
		Logger:   logger,
	}
	if c.adjust != nil {
		c.adjust(&o)
	}
	n, err := Open(o)
	return n, gossip, err
}

func (c *testCluster) startAll() {
	c.t.Helper()
	for _, a := range c.addresses {
		c.start(a, "")
	}
	c.awaitReady()
}

func (c *testCluster) stop(id string) {
	if err := c.nodes[id].Close(); err != nil {
		c.t.Errorf("closing node %s: %v", id, err)
	}
	if err := c.gossips[id].Close(); err != nil {
		c.t.Errorf("closing gossip of %s: %v", id, err)
	}
	delete(c.nodes, id)
	delete(c.gossips, id)
}

func (c *testCluster) awaitReady() {
	c.t.Helper()
	for id, n := range c.nodes {
		var reasons []string
		eventually(c.t, "node "+id+" is ready", func() bool {
			ready, why := n.Ready()
			reasons = why
			return ready
		}, func() any { return reasons })
	}
}

// eventually waits until f is true, and fails with what seen returns otherwise.
func eventually(t testing.TB, what string, f func() bool, got func() any) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !f(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("never came true: %s; seen: %v", what, got())
		}
	}
}

// answered returns the first outcome of a read that is not a *Behind. A node says that while a shard has no leader, or
// its replicas take more than a second or two to answer, as on a busy machine.
func answered[T any](t testing.TB, read func() (T, error)) (got T, err error) {
	t.Helper()
	eventually(t, "an answer", func() bool { got, err = read(); return !errors.As(err, new(*Behind)) }, func() any { return err })
	return got, err
}

// admit returns what a member says to a join, once the node at the address has answered it in time.
func (c *testCluster) admit(by, id, address string) (err error) {
	c.t.Helper()
	eventually(c.t, "an answer of "+id, func() bool {
		err = c.nodes[by].Join(id, address)
		return err == nil || !mayBeAnElection(err) && !strings.Contains(err.Error(), "no answer in time")
	}, func() any { return err })
	return err
}

// count reads a segment's count linearizably.
func (c *testCluster) count(id, segment string) (users int64) {
	c.t.Helper()
	var err error
	eventually(c.t, id+" counts "+segment, func() bool {
		users, err = c.nodes[id].Count(Read{Linearizable: true}, []byte(segment))
		return err == nil
	}, func() any { return err })
	return users
}

// sameEverywhere waits until every replica of every shard is at the same index, and
// checks that they then have the same digest.
func (c *testCluster) sameEverywhere() {
	c.t.Helper()
	for shard := range c.shards {
		var seen []string
		eventually(c.t, fmt.Sprintf("replicas of shard %d at one index", shard), func() bool {
			seen = nil
			indexes := make(map[uint64]bool)
			digests := make(map[string]bool)
			for id, n := range c.nodes {
				r := n.shards.Core().Shards[shard].Replica.Load()
				if r == nil { // a node that has joined is ready before it has all its replicas
					seen = append(seen, id+": no replica")
					return false
				}
				status := r.Report().Replica
				indexes[status.Index], digests[status.Digest] = true, true
				seen = append(seen, fmt.Sprintf("%s: %d %s", id, status.Index, status.Digest))
			}
			if len(indexes) == 1 && len(digests) > 1 {
				c.t.Fatalf("shard %d has diverged: %v", shard, seen)
			}
			return len(indexes) == 1
		}, func() any { return seen })
	}
}

// startShard starts three nodes, and returns their replicas of the only shard, the leader's first,
// after a write. The leader is the preferred one, so that it does not hand over by itself.
func startShard(t *testing.T) (c *testCluster, replicas []*replica.Replica) {
	t.Helper()
	c = newTestCluster(t, 3, 1)
	c.startAll()
	preferred := c.nodes["n1"].document.Applied().Holders(0)[0]
	leader := c.nodes[preferred]
	replicas = []*replica.Replica{leader.shards.Core().Shards[0].Replica.Load()}
	for id, n := range c.nodes {
		if id != preferred {
			replicas = append(replicas, n.shards.Core().Shards[0].Replica.Load())
		}
	}
	awaitLeader := func() {
		eventually(t, "the preferred leader leads", func() bool { return replicas[0].SettledTerm() != 0 }, func() any { return preferred })
	}
	awaitLeader()
	mustWrite(t, leader, put("ann", "s", nextWeek))
	awaitLeader() // the write may have outlasted an election
	return c, replicas
}

func put(id, segment string, expiry time.Time) fsm.Record {
	return fsm.Record{Op: fsm.OpPut, ID: []byte(id), Segment: []byte(segment), Expiry: expiry.Unix()}
}

// All nodes may move while they are stopped: nobody is then where the cluster's document
// has them, and each may be where another one was. Nobody's file knows the fourth.
func TestAllNodesMoveAtOnce(t *testing.T) {
	long(t)
	c := newTestCluster(t, 3, 2)
	c.replicas = 4
	c.startAll()
	c.addresses = append(c.addresses, c.newAddresses("n4"))
	c.start(c.addresses[3], c.addresses[0].Peer)
	eventually(t, "n4 votes everywhere", func() bool {
		for _, n := range c.nodes {
			for _, g := range n.groups.All() {
				if len(g.Voters()) < 4 {
					return false
				}
			}
		}
		return true
	}, func() any { return nil })
	mustWrite(t, c.nodes["n1"], put("ann", "s", nextWeek))
	var old []Addresses
	for _, move := range []struct {
		name string
		to   func(i int) string
	}{
		{"to new ports", func(int) string { return freePort(t) }},
		{"one further, as dev --port does", func(i int) string {
			if i < len(old)-1 {
				return old[i+1].Peer
			}
			return freePort(t)
		}},
		{"in a circle", func(i int) string { return old[(i+1)%len(old)].Peer }},
	} {
		old = slices.Clone(c.addresses)
		for _, a := range old {
			c.stop(a.ID)
		}
		for i := range c.addresses {
			c.addresses[i].Peer = move.to(i)
		}
		c.startAll()
		if got := c.count("n2", "s"); got != 1 {
			t.Errorf("moved %s, the cluster counts %d users, want 1", move.name, got)
		}
		for _, n := range c.nodes {
			eventually(t, "all know who has moved "+move.name, func() bool {
				return !slices.ContainsFunc(c.addresses, func(now Addresses) bool { return n.document.Applied().Nodes[now.ID].Peer != now.Peer })
			}, func() any { return n.document.Applied().Nodes })
		}
	}
}
