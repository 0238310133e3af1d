package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/clock"
	"headcount/node/internal/write"
	"headcount/raftgroup"
	"headcount/transport"
)

// clusterGroup is the number of the cluster group on the peer port. Shard s is
// group s+1.
const clusterGroup = 0

// handOverTimeout bounds how long a planned stop waits for other leaders.
const handOverTimeout = time.Second

// Node is a running node.
type Node struct {
	options   Options
	who       *identity
	clock     *clock.Clock
	transport *transport.Transport
	peers     *peers
	host      *raftgroup.Host
	cluster   *cluster.Machine
	group     *raftgroup.Group // the cluster group; not to be used before open is set
	logger    *slog.Logger

	open    atomic.Bool            // the cluster group is
	damaged atomic.Pointer[damage] // why it is not, if it has to heal first

	core         atomic.Pointer[core] // nil until the cluster is created
	renewing     sync.Mutex           // of core
	told         wait.Wakeup          // another node has sent a later document
	wasReady     atomic.Bool          // see [readinessView]
	hasServed    atomic.Bool
	caughtUp     atomic.Bool // it has had the counts of all shards
	schedule     atomic.Pointer[Schedule]
	diverged     atomic.Int64           // replicas seen with another digest at the same index
	outside      atomic.Pointer[string] // why this node is in no cluster yet
	removed      atomic.Bool            // the others said so; this node's own log may never tell
	retiring     atomic.Bool
	stopping     atomic.Bool
	rounds       write.Rounds
	overlaps     overlaps
	memory       memory
	replacements replacements
	halves       [cluster.ShardsMax]atomic.Pointer[half] // by child: see [replica.adopt]

	file      atomic.Pointer[cluster.Settings] // what cluster.yml says now
	backingUp atomic.Bool

	process    string      // the name of this process: see newProcess
	running    atomic.Bool // it is registered: see introduceToAll
	introduced sync.Map    // the addresses of nodes that have registered it

	started  time.Time
	asOf     atomic.Int64 // a moment before which this node has all writes, in nanoseconds after started: see Age
	askAgeAt atomic.Int64 // until when an old asOf is reused, likewise

	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// Open starts a node. It returns while the node still looks for its cluster: see
// [Node.Ready].
func Open(o Options) (_ *Node, err error) {
	o.Founders = slices.Clone(o.Founders)
	slices.SortFunc(o.Founders, func(a, b Addresses) int { return strings.Compare(a.ID, b.ID) })
	n := &Node{options: o, clock: clock.New(o.Self.ID, o.SkewMax, reportFreshFor, o.Logger), cluster: cluster.NewMachine(), overlaps: newOverlaps(), logger: o.Logger}
	n.TakeFile(o.Settings)
	n.memory.garbage, n.told, n.replacements.Machine = wait.NewWakeup(), wait.NewWakeup(), n.cluster
	n.process, n.started = newProcess(), time.Now()
	n.ctx, n.cancel = context.WithCancel(context.Background())
	if n.who, err = openIdentity(o.DataDir, o.Self.ID, o.Cluster); err != nil {
		return nil, errors.Join(err, o.Listener.Close())
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	n.transport = transport.New(transport.Config{
		Cluster:           o.Cluster,
		Node:              o.Self.ID,
		Instance:          n.who.instance(),
		Listener:          o.Listener,
		Secure:            o.Secure,
		InstanceOf:        func(id string) transport.Instance { return n.peers.instanceOf(id) },
		AcceptUnaddressed: n.hasData,
		BeforeStream:      n.introduceStream,
		AddressOf:         n.memberAddress,
		Relays:            n.relays,
		Logger:            n.logger,
	})
	n.peers = &peers{
		self: o.Self.ID, transport: n.transport, clock: n.clock, founders: o.Founders, logger: n.logger,
		document: n.document, own: n.report, commits: n.commits, heard: n.compareDigests, told: n.takeDocument,
		yieldTo: n.yieldTo, register: n.register, refused: func(other string) { o.Fatal(n.secondTo(other)) },
	}
	n.peers.mu.reports = make(map[string]heardReport)
	n.peers.mu.moved = make(map[string]movedNode)
	n.peers.mu.processes = make(map[string]process)
	n.handleRequests()
	if n.host, err = raftgroup.OpenHost(raftgroup.HostOptions{
		Dir: n.groupsDir(), Transport: n.transport, Address: n.peers.address, Shares: n.isPlaced, SnapshotRate: o.MoveRate,
	}); err != nil {
		return nil, err
	}
	if err := n.checkRivals(n.ctx); err != nil {
		return nil, err
	}
	if err := n.introduceToAll(); err != nil {
		return nil, err
	}
	n.running.Store(true)
	if err := n.clearSpool(); err != nil {
		return nil, err
	}
	err = n.openClusterGroup(false)
	if d := damageOf(err); d != nil {
		n.damaged.Store(d)
		n.done.Go(n.healClusterGroup)
		return n, nil
	}
	if err != nil {
		return nil, err
	}
	n.run()
	return n, nil
}

// run takes part in the cluster, once the cluster group is open.
func (n *Node) run() {
	n.open.Store(true)
	n.transport.Serve()
	n.done.Go(func() { n.group.Run(n.ctx, n.leadCluster) })
	n.done.Go(func() { n.peers.run(n.ctx) })
	n.done.Go(func() { n.keepClock(n.ctx) })
	n.done.Go(func() { n.keepCore(n.ctx) })
	n.done.Go(func() { n.enterCluster(n.ctx) })
	n.done.Go(func() { n.admitInvited(n.ctx) })
	n.done.Go(func() { n.watchShards(n.ctx) })
	n.done.Go(func() { n.watchMemory(n.ctx) })
	n.done.Go(func() { n.keepGossip(n.ctx) })
	n.done.Go(func() { n.rememberGroup(n.ctx, n.group) })
	n.done.Go(func() { n.memory.freeGarbage(n.ctx) })
	n.done.Go(func() { raftgroup.TakeSnapshots(n.ctx, n.groups) })
}

// healClusterGroup brings the cluster group back. Until then this node takes part in nothing: what it
// knows of the shards comes from there.
func (n *Node) healClusterGroup() {
	err := n.heal(n.ctx, n.damaged.Load())
	if n.ctx.Err() != nil {
		return
	}
	if err == nil {
		err = n.openClusterGroup(true)
	}
	if err != nil {
		n.options.Fatal(err)
		return
	}
	n.damaged.Store(nil)
	n.run()
}

// document is the cluster's, as new as this node knows it. What Raft has applied may be older,
// after a start: [cluster.Machine.State].
func (n *Node) document() *cluster.State { return n.who.newest(n.cluster.State()) }

// Knows reports whether a node is in the cluster, as far as this one knows.
func (n *Node) Knows(id string) bool {
	_, ok := n.document().Nodes[id]
	return ok
}

// spoolDir is where outboxes go that memory has no room for.
func (n *Node) spoolDir() string { return filepath.Join(n.options.DataDir, "spool") }

// clearSpool makes the spool directory, without what an earlier process may have left there.
func (n *Node) clearSpool() error {
	if err := os.RemoveAll(n.spoolDir()); err != nil {
		return err
	}
	return os.MkdirAll(n.spoolDir(), 0o700)
}

func (n *Node) openClusterGroup(healed bool) (err error) {
	n.group, err = raftgroup.Open(n.groupOptions(clusterGroup, "cluster", &n.replacements, healed))
	return err
}

// groupOptions are those of a group, which must have its data if it was open before, unless [Node.heal] has set that aside.
func (n *Node) groupOptions(number uint32, name string, machine raft.FSM, healed bool) raftgroup.Options {
	return raftgroup.Options{
		Config: n.options.Raft, Number: number, Name: name, Dir: n.groupsDir(), HadData: n.who.knows(name) && !healed,
		Node: n.options.Self.ID, Machine: machine, Host: n.host, Transport: n.transport, Address: n.peers.address, Fatal: n.options.Fatal, Logger: n.logger,
	}
}

// hasData reports whether this node has anything of a cluster, so that it is who its peers
// remember. The cluster group is empty while it heals.
func (n *Node) hasData() bool {
	return n.document().Birth != nil || !n.group.WasEmpty() || n.group.LastIndex() > 0
}

// groups lists the groups that are open.
func (n *Node) groups() []*raftgroup.Group {
	if !n.open.Load() {
		return nil
	}
	all := []*raftgroup.Group{n.group}
	if c := n.core.Load(); c != nil {
		for _, r := range c.replicas() {
			all = append(all, r.group)
		}
	}
	return all
}

// rememberGroup notes a group in the identity once it has data: from then on
// an empty one means that data was lost.
func (n *Node) rememberGroup(ctx context.Context, g *raftgroup.Group) {
	for g.LastIndex() == 0 {
		if wait.Pause(ctx, 100*time.Millisecond); ctx.Err() != nil {
			return
		}
	}
	if err := n.who.remember(g.Name()); err != nil {
		n.options.Fatal(err)
	}
}

// born returns the core, or why there is none that may serve: what a node that has
// left the cluster holds grows old.
func (n *Node) born() (*core, error) {
	c := n.core.Load()
	if c == nil {
		return nil, &NotApplied{Reason: "this node serves no cluster yet: " + n.whyNot(), RetryAfter: time.Second}
	}
	if _, known := n.document().Nodes[n.options.Self.ID]; !known || n.removed.Load() {
		return nil, &NotApplied{Reason: "this node has left the cluster: ask another", RetryAfter: time.Minute}
	}
	return c, nil
}

func (n *Node) whyNot() string {
	switch s := n.outside.Load(); {
	case s == nil:
		return "it looks for the others"
	case *s == "":
		return "it opens its shards"
	default:
		return *s
	}
}

// handOver transfers the leaderships that this node has of groups, so that a planned stop costs no
// election timeout. It tries for handOverTimeout.
func (n *Node) handOver(groups ...*raftgroup.Group) {
	ctx, cancel := context.WithTimeout(n.ctx, handOverTimeout)
	defer cancel()
	var moving sync.WaitGroup
	defer moving.Wait()
	for _, g := range groups {
		if g.IsLeader() && len(g.Voters()) > 1 {
			moving.Go(func() { _ = g.TransferLeadership(ctx, "") })
		}
	}
}

// Retire tells the other nodes that this one is about to stop, so that they do not count on it: see [Node.Weaknesses].
func (n *Node) Retire() { n.retiring.Store(true) }

// Close stops the node and waits for everything it started.
func (n *Node) Close() error {
	n.stopping.Store(true)
	n.handOver(n.groups()...)
	n.cancel()
	n.done.Wait()
	var errs []error
	if c := n.core.Load(); c != nil {
		for _, s := range c.shards { // parents first: one that splits opens its child
			s.frozen.close()
			if r := s.replica.Load(); r != nil {
				errs = append(errs, r.close())
			}
		}
	}
	if n.group != nil {
		errs = append(errs, n.group.Close())
	}
	if n.host != nil {
		errs = append(errs, n.host.Close())
	}
	if n.transport != nil {
		errs = append(errs, n.transport.Close())
	}
	return errors.Join(append(errs, n.who.close())...)
}
