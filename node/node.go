package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/clock"
	"headcount/node/internal/datadir"
	"headcount/node/internal/document"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
	"headcount/node/internal/write"
	"headcount/raftgroup"
)

// clusterGroup is the number of the cluster group on the peer port. Shard s is
// group s+1.
const clusterGroup = 0

// handOverTimeout bounds how long a planned stop waits for other leaders.
const handOverTimeout = time.Second

// Node is a running node.
type Node struct {
	options  Options
	logger   *slog.Logger
	life     life.Cycle
	dir      *datadir.Dir
	document *document.Keeper
	clock    *clock.Clock
	peers    *peers.Peers
	host     *raftgroup.Host
	group    *raftgroup.Group // the cluster group, once the life cycle says that it is open

	core      atomic.Pointer[core] // nil until the cluster is created
	renewing  sync.Mutex           // of core
	wasReady  atomic.Bool          // see [readinessView]
	hasServed atomic.Bool
	caughtUp  atomic.Bool // it has had the counts of all shards
	schedule  atomic.Pointer[Schedule]
	diverged  atomic.Int64 // replicas seen with another digest at the same index
	rounds    write.Rounds
	overlaps  overlaps
	memory    memory
	halves    [cluster.ShardsMax]atomic.Pointer[half] // by child: see [replica.adopt]

	file      atomic.Pointer[cluster.Settings] // what cluster.yml says now
	backingUp atomic.Bool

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
	n := &Node{options: o, clock: clock.New(o.Self.ID, o.SkewMax, peers.ReportFreshFor, o.Logger), overlaps: newOverlaps(), logger: o.Logger}
	n.TakeFile(o.Settings)
	n.memory.garbage, n.started = wait.NewWakeup(), time.Now()
	n.ctx, n.cancel = context.WithCancel(context.Background())
	if n.dir, err = datadir.Open(o.DataDir, o.Self.ID, o.Cluster); err != nil {
		return nil, errors.Join(err, o.Listener.Close())
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	n.document = document.NewKeeper(n.dir)
	n.peers = peers.New(peers.Options{
		Self: o.Self, Cluster: o.Cluster, Zone: o.Zone, Release: o.Release, Founders: o.Founders, Listener: o.Listener, Secure: o.Secure,
		Fatal: o.Fatal, Logger: o.Logger, Dir: n.dir, Document: n.document, Life: &n.life, Clock: n.clock, Local: local{n},
	})
	n.handleRequests()
	if n.host, err = raftgroup.OpenHost(raftgroup.HostOptions{
		Dir: n.dir.Groups(), Transport: n.peers.Transport, Address: n.peers.Address, Shares: n.isPlaced, SnapshotRate: o.MoveRate,
	}); err != nil {
		return nil, err
	}
	if err := n.checkRivals(n.ctx); err != nil {
		return nil, err
	}
	if err := n.peers.IntroduceToAll(n.ctx); err != nil {
		return nil, err
	}
	n.life.Enter(life.Opening, nil)
	if err := n.dir.ClearSpool(); err != nil {
		return nil, err
	}
	err = n.openClusterGroup(false)
	if d := damageOf(err); d != nil {
		n.life.Enter(life.Healing, d)
		n.done.Go(func() { n.healClusterGroup(d) })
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
	n.life.Enter(life.Seeking, nil)
	n.peers.Transport.Serve()
	n.done.Go(func() { n.group.Run(n.ctx, n.leadCluster) })
	n.done.Go(func() { n.peers.Run(n.ctx) })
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
func (n *Node) healClusterGroup(d *damage) {
	err := n.heal(n.ctx, d)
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
	n.run()
}

// Knows reports whether a node is in the cluster, as far as this one knows.
func (n *Node) Knows(id string) bool {
	_, ok := n.document.Newest().Nodes[id]
	return ok
}

func (n *Node) openClusterGroup(healed bool) (err error) {
	n.group, err = raftgroup.Open(n.groupOptions(clusterGroup, "cluster", n.document, healed))
	return err
}

// groupOptions are those of a group, which must have its data if it was open before, unless [Node.heal] has set that aside.
func (n *Node) groupOptions(number uint32, name string, machine raft.FSM, healed bool) raftgroup.Options {
	return raftgroup.Options{
		Config: n.options.Raft, Number: number, Name: name, Dir: n.dir.Groups(), HadData: n.dir.Knows(name) && !healed,
		Node: n.options.Self.ID, Machine: machine, Host: n.host, Transport: n.peers.Transport, Address: n.peers.Address, Fatal: n.options.Fatal, Logger: n.logger,
	}
}

// hasData reports whether this node has anything of a cluster, so that it is who its peers
// remember. The cluster group is empty while it heals.
func (n *Node) hasData() bool {
	return n.document.Newest().Birth != nil || !n.group.WasEmpty() || n.group.LastIndex() > 0
}

// groups lists the groups that are open.
func (n *Node) groups() []*raftgroup.Group {
	if !n.life.State().IsOpen() {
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
	if err := n.dir.Remember(g.Name()); err != nil {
		n.options.Fatal(err)
	}
}

// born returns the core, or why there is none that may serve: what a node that has
// left the cluster holds grows old.
func (n *Node) born() (*core, error) {
	c := n.core.Load()
	if c == nil {
		return nil, &NotApplied{Reason: "this node serves no cluster yet: " + n.life.State().Reason(), RetryAfter: time.Second}
	}
	if _, known := n.document.Newest().Nodes[n.options.Self.ID]; !known || n.life.State().Phase == life.Removed {
		return nil, &NotApplied{Reason: "this node has left the cluster: ask another", RetryAfter: time.Minute}
	}
	return c, nil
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
func (n *Node) Retire() { n.life.Approach(life.Retiring) }

// Close stops the node and waits for everything it started.
func (n *Node) Close() error {
	n.life.Approach(life.Stopping)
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
	errs = append(errs, n.peers.Transport.Close())
	return errors.Join(append(errs, n.dir.Close())...)
}
