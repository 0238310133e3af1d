//go:build linux

package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/secure"
)

// Cluster is real processes on ports and files of their own.
type Cluster struct {
	T        testing.TB
	Dir      string
	logs     string // directory
	Settings Settings
	Nodes    []*Node

	firstReady sync.Once
}

// NewCluster lays out n nodes, n1 and so on, and starts none.
func NewCluster(t testing.TB, n int, s Settings) *Cluster {
	t.Helper()
	c := &Cluster{T: t, Dir: t.TempDir(), logs: t.ArtifactDir(), Settings: s}
	for range n {
		c.AddNode()
	}
	return c
}

// KeepLogs has the logs of nodes that are added from now on outlive a test that fails.
func (c *Cluster) KeepLogs(name string) {
	c.T.Helper()
	var err error
	if c.logs, err = os.MkdirTemp("", "headcount-"+name+"-"); err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(func() {
		if c.T.Failed() {
			c.T.Logf("the logs are kept in %s", c.logs)
		} else if err := os.RemoveAll(c.logs); err != nil {
			c.T.Error(err)
		}
	})
}

// StartCluster starts three nodes and waits until all are ready.
func StartCluster(t testing.TB, s Settings) *Cluster {
	t.Helper()
	c := NewCluster(t, 3, s)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	return c
}

// AddNode lays out one more node, for cluster files written from now on.
func (c *Cluster) AddNode() *Node {
	c.T.Helper()
	return c.AddNodeAt("127.0.0.1", FreePorts(c.T, 3))
}

// AddNodeAt is [Cluster.AddNode] with an address, and the first of three ports. Beyond loopback, the node is [Open].
func (c *Cluster) AddNodeAt(host string, first int) *Node {
	c.T.Helper()
	address := func(port int) string { return fmt.Sprintf("%s:%d", host, port) }
	id := fmt.Sprintf("n%d", len(c.Nodes)+1)
	n := &Node{
		ID: id, HTTP: address(first), Base: "http://" + address(first),
		Peer: address(first + 1), Gossip: address(first + 2),
		Data: filepath.Join(c.Dir, id), Log: filepath.Join(c.logs, fmt.Sprintf("%s-%d.log", id, first)),
	}
	if !secure.IsLoopback(host) {
		n.Environment = Open()
	}
	c.Nodes = append(c.Nodes, n)
	c.T.Cleanup(func() { c.EndNode(n) })
	return n
}

// EndNode ends a node with its test: cleanly, if nothing has failed yet.
func (c *Cluster) EndNode(n *Node) {
	if n.Process != nil && n.Process.Running() {
		n.Process.Signal(syscall.SIGCONT)
		if c.T.Failed() {
			n.Process.Kill()
		} else if err := n.Stop(); err != nil {
			c.T.Error(err)
		}
	}
	if !n.ranOlderBuild {
		ReportRepeatedKey(c.T, n.ID, n.Log)
	}
	ReportLog(c.T, n.ID, n.Log)
}

// Start runs a node with a file that lists the cluster's nodes up to it, and
// further arguments.
func (c *Cluster) Start(n *Node, args ...string) {
	c.T.Helper()
	if n.Process != nil && n.Process.Running() {
		c.T.Fatalf("%s runs already", n.ID)
	}
	_, isOlder := olderBuilds.Load(n.Program)
	n.ranOlderBuild = n.ranOlderBuild || isOlder
	args = append([]string{"serve", "--config", c.WriteFile(c.Nodes), "--node", n.ID}, args...)
	start := func() {
		n.Process = startIn(c.T, n.Environment, cmp.Or(n.Program, Program), n.ID, AppendTo(c.T, n.Log), AppendTo(c.T, n.Log), args)
	}
	if n.Host != nil {
		n.Host.Enter(start)
	} else {
		start()
	}
}

// StartAll starts every node, and does not wait for them.
func (c *Cluster) StartAll() {
	c.T.Helper()
	for _, n := range c.Nodes {
		c.Start(n)
	}
}

// Kill ends a node as a power cut does, without a word to the node.
func (c *Cluster) Kill(nodes ...*Node) {
	c.T.Helper()
	for _, n := range nodes {
		c.T.Logf("SIGKILL to %s", n.ID)
		n.Process.Signal(syscall.SIGKILL)
	}
	for _, n := range nodes {
		<-n.Process.Done
	}
}

// Pause freezes a node with SIGSTOP.
func (c *Cluster) Pause(n *Node) {
	c.T.Logf("SIGSTOP to %s", n.ID)
	n.Process.Signal(syscall.SIGSTOP)
}

// Resume lets a frozen node go on.
func (c *Cluster) Resume(n *Node) {
	c.T.Logf("SIGCONT to %s", n.ID)
	n.Process.Signal(syscall.SIGCONT)
}

// WaitReady waits until each node answers /readyz with 200. The first time, it also lets the copy begin.
func (c *Cluster) WaitReady(nodes ...*Node) {
	c.T.Helper()
	for _, n := range nodes {
		Eventually(c.T, 40*time.Second, n.ID+" becoming ready", func() error {
			if !n.Process.Running() {
				c.T.Fatalf("%s ended before it was ready: %v", n.ID, n.Process.Err)
			}
			return Ready(n)
		})
	}
	if c.Settings.PostgresURL != "" {
		c.firstReady.Do(c.letCopyBegin)
	}
}

// letCopyBegin waits for the tables and a cursor. Nodes are ready without them, but tests read and change them at once.
// It only logs a failure, so that a test may begin with a database that is down or unusable.
func (c *Cluster) letCopyBegin() {
	err := Poll(Scaled(20*time.Second), 50*time.Millisecond, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		connection, err := pgx.Connect(ctx, c.Settings.PostgresURL)
		if err != nil {
			return err
		}
		defer func() { _ = connection.Close(ctx) }()
		return connection.QueryRow(ctx, `SELECT FROM headcount_cursor WHERE incarnation NOT LIKE 'seat %' LIMIT 1`).Scan()
	})
	if err != nil {
		c.T.Logf("the copy has not begun: %v", err)
	}
}

// LeaderOf asks the running nodes for the leader of a shard, until one of them
// names a running node.
func (c *Cluster) LeaderOf(shard int) *Node {
	c.T.Helper()
	var leader *Node
	Eventually(c.T, 20*time.Second, fmt.Sprintf("finding the leader of shard %d", shard), func() error {
		for _, n := range c.Running() {
			view, err := GetCluster(context.Background(), n.Base)
			if err != nil {
				return err
			}
			for _, s := range view.Shards {
				if s.Shard == shard && s.Leader != "" {
					leader = c.ByID(s.Leader)
				}
			}
			if leader != nil && leader.Process.Running() {
				return nil
			}
		}
		return errors.New("no running node is named")
	})
	return leader
}

// Shards returns how many shards the cluster has.
func (c *Cluster) Shards() int {
	c.T.Helper()
	view, err := GetCluster(context.Background(), c.FirstRunning().Base)
	if err != nil {
		c.T.Fatal(err)
	}
	if len(view.Shards) == 0 {
		c.T.Fatal("GET /cluster lists no shard")
	}
	return len(view.Shards)
}

// ByID returns a node, or nil.
func (c *Cluster) ByID(id string) *Node {
	for _, n := range c.Nodes {
		if n.ID == id {
			return n
		}
	}
	return nil
}

// Running returns the nodes whose processes have not ended.
func (c *Cluster) Running() []*Node {
	var running []*Node
	for _, n := range c.Nodes {
		if n.Process != nil && n.Process.Running() {
			running = append(running, n)
		}
	}
	return running
}

// FirstRunning returns the first node that runs. If there is none, the test fails, and thus shows the nodes' logs.
func (c *Cluster) FirstRunning() *Node {
	c.T.Helper()
	running := c.Running()
	if len(running) == 0 {
		c.T.Fatal("no node runs")
	}
	return running[0]
}

// StartOneNode starts a cluster of one node, and waits until it is ready.
func StartOneNode(t *testing.T, s Settings) *Node {
	c := NewCluster(t, 1, s)
	c.Start(c.Nodes[0])
	c.WaitReady(c.Nodes[0])
	return c.Nodes[0]
}

// Restart kills a node as a power cut does, and starts it again after a moment.
func (c *Cluster) Restart(n *Node) {
	c.T.Helper()
	c.Kill(n)
	time.Sleep(2 * time.Second)
	c.Start(n)
	c.WaitReady(n)
}
