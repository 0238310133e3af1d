package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/datadir"
	"headcount/node/internal/groups"
	"headcount/node/internal/replica"
	"headcount/raftgroup"
)

// Recover turns a stopped node into a new single-node cluster, from its own data directory and the data directories of other
// nodes, whose paths are in others. For each shard it takes the most advanced replica, or the first replica that keeps lost
// writes. If confirmed is false, Recover only reports the shards to tell. It fails if no directory has some shard, or if
// data that an earlier recovery set aside is still there.
func Recover(ctx context.Context, o Options, others []string, confirmed bool, tell Survey) error {
	return withSurvivors(o, others, func(s *survivors) error {
		own := s.nodes[0]
		if replaced, hasGroups := own.Replaced(); hasGroups {
			return fmt.Errorf("%s holds the old data from an earlier recovery: to recover again, move that directory away", replaced)
		}
		if !confirmed {
			return s.origin(ctx).each(tell, nil)
		}
		return rebuild(o, own, s.origin(ctx), tell)
	})
}

// withSurvivors locks this node's data directory and the others for a call.
func withSurvivors(o Options, others []string, use func(*survivors) error) (err error) {
	if _, err := os.Stat(o.DataDir); err != nil {
		return err
	}
	own, err := datadir.Open(o.DataDir, o.Self.ID, o.Cluster)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, own.Close()) }()
	if own.Document() == nil {
		return fmt.Errorf("%s has no data of a cluster: take another node, or restore a backup", o.DataDir)
	}
	s := &survivors{options: o, document: *own.Document(), kept: make(map[int]bool)}
	s.add(own)
	for _, dir := range others {
		if filepath.Clean(dir) == o.DataDir {
			continue
		}
		other, err := datadir.Inspect(dir, s.document.Birth.Incarnation)
		if err != nil {
			return err
		}
		defer func() { _ = other.Close() }() // it holds only the directory's lock
		s.add(other)
	}
	return use(s)
}

// survivors are the data directories that are left of a cluster.
type survivors struct {
	options  Options
	nodes    []*datadir.Dir // this node's comes first
	document cluster.State  // the newest of their documents
	half     *fsm.Machine   // the child of a split that was under way, as its parent makes it
	kept     map[int]bool   // see [origin]
}

func (s *survivors) origin(ctx context.Context) origin {
	return origin{document: &s.document, load: s.load, end: ctx.Err, kept: s.kept}
}

func (s *survivors) add(dir *datadir.Dir) {
	logged := cluster.NewMachine()
	if err := raftgroup.Replay(offlineGroup(s.options, dir.Groups(), groups.ClusterName, logged)); err != nil {
		s.options.Logger.Warn("the latest changes to settings may be missing", "err", err)
	}
	for _, document := range []*cluster.State{dir.Document(), logged.State()} {
		if document.Revision > s.document.Revision {
			s.document = *document
		}
	}
	s.nodes = append(s.nodes, dir)
}

// load returns the furthest replica of a shard, without the users of its children.
func (s *survivors) load(shard int) (furthest *fsm.Machine, err error) {
	placed, name := s.document.Shard(shard), groups.ShardName(uint32(shard))
	if split, ok := s.document.Splitting(); ok && split.Child == shard {
		furthest = s.half
	}
	failure, partly := fmt.Errorf("shard %d is not here", shard), false
	for _, dir := range s.nodes {
		if !raftgroup.Exists(dir.Groups(), name) || s.kept[shard] {
			continue
		}
		runtime.GC() // frees the replicas that are done with: the garbage collector does not know their size
		m, err := replica.NewMachine(*s.document.Birth, uint32(shard), s.options.DataDir, rebuildOutboxBytes)
		if err != nil {
			return nil, err
		}
		m.OnSplit(func(child uint32, build func() *fsm.Machine) { s.adopt(shard, int(child), build) })
		if err := raftgroup.Replay(offlineGroup(s.options, dir.Groups(), name, spooling{m})); err != nil {
			failure = err
		} else if kept := dir.Bars()[name].LostAt != 0; kept || furthest == nil || m.Index() > furthest.Index() {
			furthest, partly, s.kept[shard] = m, slices.Contains(placed.Arriving, dir.ID), kept
		}
	}
	if furthest == nil {
		return nil, fmt.Errorf("%w: take another node, add a copy of the data directory of one of %s with --with, or restore a backup", failure, strings.Join(placed.Nodes(), ", "))
	}
	if s.kept[shard] {
		s.options.Logger.Warn("this replica keeps writes that the cluster has lost, so the recovery uses it, and discards the writes that the other replicas have accepted since", "shard", shard)
	}
	if partly {
		s.options.Logger.Warn("this replica was still being copied, and may lack most of the shard: add another node's data directory with --with", "shard", shard, "nodes", placed.Nodes())
	}
	for _, child := range s.document.Children()[shard] {
		if !furthest.Shape().HasChild(child) {
			furthest.Apply(&raft.Log{Index: furthest.Index() + 1, Data: fsm.AppendSplit(nil, uint32(child))})
		}
	}
	if furthest.Shape().Children>>s.document.ShardCount() != 0 {
		return nil, fmt.Errorf("shard %d has a split that these data directories do not know of: add another node's data directory with --with, or restore a backup", shard)
	}
	return furthest, nil
}

// adopt keeps the child of a split that was under way, even if the split had not reached the document yet.
func (s *survivors) adopt(parent, child int, build func() *fsm.Machine) {
	if _, splitting := s.document.Splitting(); !splitting && child == len(s.document.Shards) {
		s.document.Shards = append(slices.Clip(s.document.Shards), cluster.Shard{Parent: parent, New: true})
	}
	if split, ok := s.document.Splitting(); ok && split.Child == child {
		s.half = build()
	}
}

// spooling is a machine that keeps its outbox within its memory without a goroutine for that.
type spooling struct{ *fsm.Machine }

// Apply implements [raft.FSM].
func (m spooling) Apply(l *raft.Log) any {
	_ = m.SpoolOutbox() // memory keeps what the disk does not take
	return m.Machine.Apply(l)
}
