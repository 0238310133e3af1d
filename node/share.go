package node

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/backup"
	"headcount/node/internal/capacity"
	"headcount/node/internal/datadir"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/raftgroup"
)

// RestoreShare gives a node without data its share of a backup: the replicas that it is to hold in a cluster of all
// o.Founders. zones has the founders' zones by ID. It has one shard in memory at a time, and fails if the share does not fit
// o.MemoryLimit. It returns the numbers of the shards that it has kept.
//
// Every founder does this by itself, and computes the same placement. A share is no cluster yet: it has no
// incarnation, and its groups stay closed. The founders create the cluster as they would an empty one, once all of them
// answer with shares of the same digest and none is in a cluster. So a part is never served, and each restore draws its
// own incarnation. A node that is restored again has a new instance, which an existing cluster refuses.
func RestoreShare(o Options, zones map[string]string, from *backup.Reader, tell Survey) (held []int, err error) {
	dir, err := openUnused(o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if err := dir.BeginShare(); err != nil {
		return nil, err
	}
	s := &share{options: o, backup: from, document: spreadSuccessor(o, zones, from.Document)}
	for number, shard := range s.document.Shards {
		if shard.IsOn(o.Self.ID) {
			s.held = append(s.held, number)
		}
	}
	return s.held, dir.Rebuild(func(groupsDir string) (*datadir.Identity, error) { return s.seed(groupsDir, tell) })
}

// BeginShare keeps a node without data from starting until [RestoreShare], [Restore] or [RestoreEmpty] has succeeded. Call it
// before the backup is opened: that may fail on all nodes alike, and they would then create an empty cluster.
func BeginShare(o Options) error {
	dir, err := openUnused(o)
	if err != nil {
		return err
	}
	return errors.Join(dir.BeginShare(), dir.Close())
}

// share is one node's part of a backup while it is restored.
type share struct {
	options  Options
	backup   *backup.Reader
	document *cluster.State // of the new cluster
	held     []int          // the shards that it places on this node
}

// spreadSuccessor returns the document of a cluster of all founders, without an incarnation and without instances.
func spreadSuccessor(o Options, zones map[string]string, old *cluster.State) *cluster.State {
	s := successor(o, *old, "", "")
	s.Birth.Founders, s.Nodes = nil, make(map[string]cluster.Node)
	for _, f := range o.Founders {
		s.Nodes[f.ID] = cluster.Node{ID: f.ID, Zone: zones[f.ID]}
	}
	s.Shards = shardsOf(old)
	placeBySize(s)
	return s
}

// seed writes the groups of this node's shards, and returns its identity.
func (s *share) seed(groupsDir string, tell Survey) (*datadir.Identity, error) {
	o, digest := s.options, sha256.New()
	plan := []any{peers.Version, s.backup.Header, s.document.Nodes, s.document.Shards}
	if err := json.NewEncoder(digest).Encode(plan); err != nil {
		return nil, err
	}
	tag := [16]byte(digest.Sum(nil))
	s.document.Birth.SnapshotTag = hex.EncodeToString(tag[:])

	who := &datadir.Identity{ID: o.Self.ID, Cluster: o.Cluster, Instance: datadir.NewInstance()}
	from := backupOrigin(s.backup, o.DataDir)
	from.load = s.load
	var usedBytes int64
	err := from.fork(s.document, tag, tell, func(shard int, m *fsm.Machine) error {
		fmt.Fprintln(digest, m.Index(), m.Stats().Digest) // two backups of the same second may have the same header
		placed, name := s.document.Shards[shard], groups.ShardName(uint32(shard))
		if !placed.IsOn(o.Self.ID) {
			return nil
		}
		usedBytes += m.UsedBytes()
		who.Groups = append(who.Groups, name)
		return raftgroup.Seed(offlineGroup(o, groupsDir, name, m), m.Index(), placed.Voters...)
	})
	if err != nil {
		return nil, err
	}
	who.Share = &datadir.Share{Digest: hex.EncodeToString(digest.Sum(nil)[:8]), Document: s.document}
	return who, s.checkFits(usedBytes)
}

// load reads the next shard, and gives up before that exhausts the node's memory. The shards of other nodes are loaded
// too, because the document and the digest depend on all of them.
func (s *share) load(shard int) (*fsm.Machine, error) {
	o, budget := s.options, s.budget(1)
	m, err := replica.NewMachine(*s.backup.Document.Birth, uint32(shard), o.DataDir, o.OutboxMemoryBytes)
	if err != nil {
		return nil, err
	}
	err = s.backup.Shard(func(snapshot io.ReadCloser) error { return m.RestoreWithin(snapshot, withOverrun(budget)) })
	if errors.Is(err, fsm.ErrTooLarge) {
		return nil, fmt.Errorf("shard %d alone needs more than the %d MiB that memberships may take on node %s, and a restore splits no shard. "+
			"Raise the nodes' memory limit (write.memory_bytes_max), or restore on one larger node, run headcount split there, and take a new backup",
			shard, budget>>20, o.Self.ID)
	}
	return m, err
}

// checkFits fails if this node could not serve its share.
func (s *share) checkFits(usedBytes int64) error {
	budget := s.budget(len(s.held))
	if budget == 0 || usedBytes <= budget {
		return nil
	}
	if usedBytes > withOverrun(budget) {
		return fmt.Errorf("node %s would hold %d of %d shards with %d MiB of memberships, and has room for %d. "+
			"Raise its memory limit (write.memory_bytes_max), or list more nodes and repeat the restore on all of them",
			s.options.Self.ID, len(s.held), len(s.document.Shards), usedBytes>>20, budget>>20)
	}
	s.options.Logger.Warn("this node's memory will be full, so that new and renewed memberships are refused: raise its limit, or add nodes")
	return nil
}

// budget returns how many bytes memberships may take on this node if it holds the given number of shards; 0: no limit.
func (s *share) budget(shards int) int64 {
	env := capacity.Env{QueueBytesMax: s.options.QueueBytesMax, OutboxMemoryBytes: s.options.OutboxMemoryBytes}
	return env.BudgetOf(s.options.MemoryLimit, shards)
}

// withOverrun returns the most that a restore accepts for a budget. Writes are refused only beyond the budget, and the
// backup of a full cluster must fit nodes of the same size.
func withOverrun(budget int64) int64 { return budget + budget/8 }
