package groups

import (
	"log/slog"

	"github.com/hashicorp/raft"

	"headcount/fsm"
	"headcount/raftgroup"
)

// Draft is the group of a child while its parent's replica prepares the split.
type Draft struct {
	*fsm.Preparation
	files  *raftgroup.Draft
	logger *slog.Logger
}

// DraftShard begins the group of a child, and the division of its parent's machine.
func (g *Groups) DraftShard(parent *fsm.Machine, child uint32, voters []string) (*Draft, error) {
	files, err := raftgroup.NewDraft(g.seedOptions(child, nil), voters...)
	if err != nil {
		return nil, err
	}
	return &Draft{parent.PrepareSplit(child, files), files, g.Logger.With("shard", child)}, nil
}

// Discard deletes a draft that is not given to [Groups.SeedShard]. It may be nil.
func (d *Draft) Discard() {
	if d == nil {
		return
	}
	if err := d.files.Discard(); err != nil {
		d.logger.Warn("the unused files of a split stay until the shard is opened or deleted here", "err", err)
	}
}

// SeedShard writes a group that begins with the state of a machine. That takes a moment with a draft, and otherwise as
// long as a snapshot.
func (g *Groups) SeedShard(shard uint32, m *fsm.Machine, voters []string, draft *Draft) error {
	if draft != nil {
		err := draft.Finish(m)
		if err == nil {
			return draft.files.Commit(m.Index())
		}
		draft.logger.Warn("the prepared snapshot is of no use, and this replica of the parent waits for a new one", "err", err)
		draft.Discard()
	}
	return raftgroup.Seed(g.seedOptions(shard, m), m.Index(), voters...)
}

func (g *Groups) seedOptions(shard uint32, m raft.FSM) raftgroup.Options {
	return raftgroup.Options{Config: g.Raft, Name: ShardName(shard), Dir: g.Dir.Groups(), Node: g.Dir.ID, Machine: m, Logger: g.Logger}
}
