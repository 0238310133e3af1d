package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/internal/metric"
	"headcount/raftgroup/internal/disk"
	"headcount/raftgroup/internal/link"
	"headcount/raftgroup/internal/logstore"
	"headcount/raftgroup/internal/snapstore"
	"headcount/transport"
)

const (
	// logCacheEntries bounds the entries that Raft keeps in memory for replication: at
	// 256 KiB each, 16 MiB per group.
	logCacheEntries = 64

	// appendEntriesMax bounds the entries that a follower gets in one request.
	appendEntriesMax = 64

	// commitTimeout bounds how long an idle leader waits until it tells its followers what is
	// committed: how far their machines lag behind the leader's.
	commitTimeout = 20 * time.Millisecond

	// proposeTimeout bounds how long an entry waits until Raft takes it.
	proposeTimeout = time.Second
)

// Config has the settings that all groups of a node share.
type Config struct {
	HeartbeatTimeout   time.Duration
	ElectionTimeout    time.Duration
	LeaderLeaseTimeout time.Duration
	SnapshotBytes      int64         // a snapshot is due after so much log, or as much as the last one has
	TrailingBytes      int64         // of log kept behind a snapshot, for followers that lag
	DiskStallMax       time.Duration // a write that takes longer ends the process
	LogStore           LogStoreKind

	segmentBytes int // of the log; 0: the default
}

// Options are what [Open] needs.
type Options struct {
	Config
	Number    uint32 // of the group on the peer port
	Name      string // of the group, and of its directory in Dir
	Dir       string
	HadData   bool   // the node has had data of the group: without any, it is damaged
	Node      string // this node's ID
	Machine   raft.FSM
	Seeded    bool // just now, from Machine: that is not restored, and the first election does not wait
	Fence     Fence
	Host      *Host // nil: the group shares nothing
	Transport *transport.Transport
	Address   func(node string) (string, error) // of a node's peer port, if it is known
	Fatal     func(error)                       // ends the process, and does not return
	Logger    *slog.Logger
}

// Group is this node's replica of one Raft group.
type Group struct {
	options Options
	logger  *slog.Logger

	raft      *raft.Raft
	running   atomic.Pointer[raft.Raft] // the same, for what Raft calls: it may do so before Open has set raft
	store     *logstore.Store
	log       raft.LogStore // store, with the last entries in memory
	snapshots *snapstore.Store
	transport *link.Transport
	wasEmpty  bool

	leadership     leadership
	configChanges  atomic.Int32 // that may not be committed yet
	configMu       sync.Mutex   // held while Raft's timeouts or trailing logs are changed
	snapshotDelay  float64      // see snapshotDelayMax; belongs to the goroutine that takes snapshots
	snapshotWanted atomic.Bool
	applied        appliedLog

	commits, applies metric.Durations

	stop context.CancelFunc
	done sync.WaitGroup
}

// Open opens a group, and creates it where there is none. It takes part in Raft at once; call
// [Group.Run] to act as its leader. If what is on disk is damaged, the error is a [*Damage].
func Open(o Options) (_ *Group, err error) {
	dir := filepath.Join(o.Dir, o.Name)
	g := &Group{options: o, logger: o.Logger.With("group", o.Name), snapshotDelay: drawSnapshotDelay()}
	g.leadership.init()
	stopped, stop := context.WithCancel(context.Background())
	g.stop = stop
	defer func() {
		if err != nil {
			stop()
			if damage := new(Damage); errors.As(err, &damage) {
				damage.Group = o.Name
			} else {
				err = fmt.Errorf("group %s: %w", o.Name, err)
			}
			err = errors.Join(err, g.closeFiles())
		}
	}()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	logger := raftLogger(o.Logger).Named(o.Name)
	if err := g.openFiles(dir, logger); err != nil {
		return nil, err
	}
	hasState, err := raft.HasExistingState(g.store, g.store, g.snapshots)
	if err != nil {
		return nil, err
	}
	g.wasEmpty = !hasState
	if g.wasEmpty && o.HadData {
		return nil, disk.Damagef("it is gone from %s", dir)
	}
	if g.log, err = raft.NewLogCache(logCacheEntries, writeBehindLog{g.store, g}); err != nil {
		return nil, err
	}
	if g.transport, err = link.New(stopped, g.linkOptions(logger)); err != nil {
		return nil, err
	}
	g.raft, err = raft.NewRaft(g.raftConfig(logger), durableMachine{o.Machine, g}, g.transport.WrapLog(g.log), g.store, g.snapshots, g.transport)
	if err != nil {
		return nil, err
	}
	_ = g.snapshots.Release() // Raft has restored it, or will not; it was only read
	g.running.Store(g.raft)
	g.transport.Attach(g.raft)
	g.leadership.observe(g.raft)
	g.done.Go(g.transport.Serve)
	g.done.Go(func() { g.watchLeader(stopped) })
	g.done.Go(func() { g.store.WatchWrites(stopped, o.DiskStallMax) })
	return g, nil
}

// openFiles opens what is on disk, and makes sure that Raft finds all there that it ever had.
func (g *Group) openFiles(dir string, logger hclog.Logger) (err error) {
	if g.snapshots, err = snapstore.Open(dir, logger); err != nil {
		return err
	}
	o := logstore.Options{
		Dir: dir, Kind: logstore.Kind(g.options.LogStore), SegmentBytes: g.options.segmentBytes,
		Covered: g.snapshots.Covered(), Logger: logger, Fatal: g.options.Fatal,
	}
	if host := g.options.Host; host != nil {
		o.Journal = host.journal
	}
	if g.store, err = logstore.Open(o); err != nil {
		return err
	}
	damaged, reached := g.snapshots.Damaged()
	err = g.store.Recover(g.snapshots.Intact(), reached)
	if damage := new(Damage); errors.As(err, &damage) && damaged != "" {
		damage.What = fmt.Sprintf("snapshot %s is damaged, and the log does not reach back to an older one: %s", damaged, damage.What)
	}
	if err != nil {
		return err
	}
	return g.snapshots.RemoveDamaged()
}

func (g *Group) linkOptions(logger hclog.Logger) link.Options {
	o := link.Options{
		Node: raft.ServerID(g.options.Node), Name: g.options.Name, Number: g.options.Number,
		Port: g.options.Transport, Address: g.options.Address,
		Log: g.store, Snapshots: g.snapshots, Verify: logstore.Verify, Fence: g.options.Fence,
		HeartbeatTimeout: g.options.HeartbeatTimeout, Logger: logger,
	}
	if host := g.options.Host; host != nil {
		o.Hub = host.hub
	}
	return o
}

func (g *Group) raftConfig(logger hclog.Logger) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(g.options.Node)
	c.HeartbeatTimeout = g.options.HeartbeatTimeout
	c.ElectionTimeout = g.options.ElectionTimeout
	c.LeaderLeaseTimeout = g.options.LeaderLeaseTimeout
	if g.options.Host != nil { // an idle follower's silence begins only when the next pulse is due
		c.LeaderLeaseTimeout = min(c.LeaderLeaseTimeout+link.PulseEvery(c.HeartbeatTimeout), c.HeartbeatTimeout)
	}
	c.CommitTimeout = commitTimeout
	c.MaxAppendEntries = appendEntriesMax
	c.NotifyCh = g.leadership.notify
	c.Logger = logger
	c.NoLegacyTelemetry = true
	c.NoSnapshotRestoreOnStart = g.options.Seeded
	c.ShutdownOnRemove = false // a node that left goes on answering that it has
	// [TakeSnapshots] does that, by bytes: entries differ a thousandfold in size.
	c.SnapshotThreshold = 1 << 62
	c.SnapshotInterval = time.Hour
	return c
}

// Name returns the group's name.
func (g *Group) Name() string { return g.options.Name }

// WasEmpty reports whether there was nothing on disk when the group was opened.
func (g *Group) WasEmpty() bool { return g.wasEmpty }

// Bootstrap begins an empty group with these nodes as its voters. One node may do so, once in
// the life of a group. On a group that has begun it does nothing.
func (g *Group) Bootstrap(voters ...string) error {
	err := g.raft.BootstrapCluster(configurationOf(voters...)).Error()
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("group %s: bootstrapping: %w", g.Name(), err)
	}
	return nil
}

// Apply proposes an entry, waits until it is applied here, and returns what the machine
// answered. The entry is kept. [NotProposed] tells the errors after which it is never applied;
// after any other it may yet be.
func (g *Group) Apply(ctx context.Context, entry []byte) (any, error) {
	defer g.commits.Since(time.Now())
	f := g.raft.Apply(entry, proposeTimeout)
	if err := await(ctx, f); err != nil {
		return nil, err
	}
	return f.Response(), nil
}

// NotProposed reports whether an error of [Group.Apply] says that the entry never entered the log.
func NotProposed(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout)
}

// Barrier waits until this node, which leads, has applied everything that was committed in
// earlier terms. It tries again until ctx ends.
func (g *Group) Barrier(ctx context.Context) error {
	for {
		if err := await(ctx, g.raft.Barrier(proposeTimeout)); err == nil || ctx.Err() != nil {
			return err
		}
		pause(ctx, 20*time.Millisecond)
	}
}

// LastCommand returns the index of the last command that any replica may have applied. A
// follower's machine may be ahead of the leader's own, whose index applied returns.
func (g *Group) LastCommand(applied func() uint64) (uint64, error) {
	from := applied()
	for index := g.store.Durable(g.raft.CommitIndex()); index > from; index-- {
		var entry raft.Log
		err := g.log.GetLog(index, &entry)
		if errors.Is(err, raft.ErrLogNotFound) {
			return applied(), nil // a snapshot has it, and so the machine has everything before it
		}
		if err != nil {
			return 0, fmt.Errorf("entry %d: %w", index, err)
		}
		if entry.Type == raft.LogCommand {
			return index, nil // the others are Raft's own: no machine sees them
		}
	}
	return from, nil
}

// Close stops Raft, makes durable what was accepted, and closes the files. Call it when
// [Group.Run] has returned.
func (g *Group) Close() error {
	g.stop()
	err := g.raft.Shutdown().Error()
	g.leadership.close(g.raft)
	g.done.Wait()
	return errors.Join(err, g.closeFiles())
}

func (g *Group) closeFiles() error {
	var errs []error
	if g.transport != nil {
		errs = append(errs, g.transport.Close())
	}
	if g.store != nil {
		errs = append(errs, g.store.Close())
	}
	if g.snapshots != nil {
		errs = append(errs, g.snapshots.Close())
	}
	return errors.Join(errs...)
}

// await waits for a future, but not beyond ctx: Raft may keep it for long.
func await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1) // so that a late answer finds room
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("waiting for Raft: %w", context.Cause(ctx))
	}
}

// pause waits for d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
