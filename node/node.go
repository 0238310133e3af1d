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

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/clock"
	"headcount/node/internal/datadir"
	"headcount/node/internal/document"
	"headcount/node/internal/groups"
	"headcount/node/internal/life"
	"headcount/node/internal/members"
	"headcount/node/internal/peers"
	"headcount/node/internal/write"
	"headcount/raftgroup"
)

// Node is a running node.
type Node struct {
	options  Options
	logger   *slog.Logger
	life     life.Cycle
	dir      *datadir.Dir
	document *document.Keeper
	clock    *clock.Clock
	peers    *peers.Peers
	groups   *groups.Groups
	members  *members.Members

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
	if n.groups, err = groups.Open(groups.Options{
		Raft: o.Raft, MoveRate: o.MoveRate, Shards: n.shardGroups, Dir: n.dir, Document: n.document, Peers: n.peers, Fatal: o.Fatal, Logger: o.Logger,
	}); err != nil {
		return nil, err
	}
	n.members = members.New(members.Options{
		Self: o.Self, Zone: o.Zone, Founders: o.Founders, JoinAt: o.Join, VotersMax: o.VotersMax, Gossip: o.Gossip, Fatal: o.Fatal, Logger: o.Logger,
		First: members.First{Shards: o.Shards, Replicas: o.Replicas, BucketSeconds: o.BucketSeconds, Settings: o.Settings},
		Dir:   n.dir, Document: n.document, Life: &n.life, Clock: n.clock, Peers: n.peers, Groups: n.groups, Shards: local{n},
	})
	if err := n.members.CheckRivals(n.ctx); err != nil {
		return nil, err
	}
	if err := n.peers.IntroduceToAll(n.ctx); err != nil {
		return nil, err
	}
	n.life.Enter(life.Opening, nil)
	if err := n.dir.ClearSpool(); err != nil {
		return nil, err
	}
	err = n.groups.OpenCluster(false)
	if d := groups.DamageOf(err); d != nil {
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
	n.done.Go(func() {
		n.groups.Cluster().Run(n.ctx, func(ctx context.Context) { n.members.Lead(ctx, n.finishReplacements) })
	})
	n.done.Go(func() { n.peers.Run(n.ctx) })
	n.done.Go(func() { n.keepClock(n.ctx) })
	n.done.Go(func() { n.keepCore(n.ctx) })
	n.done.Go(func() { n.members.Run(n.ctx) })
	n.done.Go(func() { n.watchShards(n.ctx) })
	n.done.Go(func() { n.watchMemory(n.ctx) })
	n.done.Go(func() { n.groups.Remember(n.ctx, n.groups.Cluster()) })
	n.done.Go(func() { n.memory.freeGarbage(n.ctx) })
	n.done.Go(func() { raftgroup.TakeSnapshots(n.ctx, n.groups.All) })
}

// healClusterGroup brings the cluster group back. Until then this node takes part in nothing: what it
// knows of the shards comes from there.
func (n *Node) healClusterGroup(d *groups.Damage) {
	err := n.groups.Heal(n.ctx, d)
	if n.ctx.Err() != nil {
		return
	}
	if err == nil {
		err = n.groups.OpenCluster(true)
	}
	if err != nil {
		n.options.Fatal(err)
		return
	}
	n.run()
}

// shardGroups lists the groups of the replicas that are whole.
func (n *Node) shardGroups() (all []*raftgroup.Group) {
	if c := n.core.Load(); c != nil {
		for _, r := range c.replicas() {
			all = append(all, r.group)
		}
	}
	return all
}

// born returns the core, or why there is none that may serve: what a node that has
// left the cluster holds grows old.
func (n *Node) born() (*core, error) {
	c := n.core.Load()
	if c == nil {
		return nil, &NotApplied{Reason: "this node serves no cluster yet: " + n.life.State().Reason(), RetryAfter: time.Second}
	}
	if !n.Knows(n.options.Self.ID) || n.life.State().Phase == life.Removed {
		return nil, &NotApplied{Reason: "this node has left the cluster: ask another", RetryAfter: time.Minute}
	}
	return c, nil
}

// Retire tells the other nodes that this one is about to stop, so that they do not count on it: see [Node.Weaknesses].
func (n *Node) Retire() { n.life.Approach(life.Retiring) }

// Close stops the node and waits for everything it started.
func (n *Node) Close() error {
	n.life.Approach(life.Stopping)
	if n.groups != nil {
		groups.HandOver(n.ctx, n.groups.All()...)
	}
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
	if n.groups != nil {
		errs = append(errs, n.groups.Close())
	}
	errs = append(errs, n.peers.Transport.Close())
	return errors.Join(append(errs, n.dir.Close())...)
}
