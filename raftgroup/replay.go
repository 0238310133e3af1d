package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/wait"
)

// readAheadBytes is about how much of the log may wait in memory for the machine.
const readAheadBytes = 32 << 20

// replayedLog keeps Raft from reading committed entries far ahead of the machine. After a restart it would queue up to
// 8,192 of them, which may be more than the whole state (raft v1.8.0, processLogs).
type replayedLog struct {
	raft.LogStore
	group   *Group
	stopped context.Context
}

// GetLog implements [raft.LogStore]. It waits only while the machine is at work, so never for an entry that is not
// queued yet.
func (l replayedLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	for r := l.group.running.Load(); r != nil && index <= r.CommitIndex() && l.stopped.Err() == nil; {
		if at := l.group.applying.Load(); at == 0 || index <= at || (index-at)*uint64(len(entry.Data)) <= readAheadBytes {
			break
		}
		wait.Pause(l.stopped, time.Millisecond)
	}
	return err
}

// isReplaying reports whether Raft's main loop is busy with handing entries to the machine. A snapshot would have to
// wait for it, and keep all that they overwrite.
func (g *Group) isReplaying() bool {
	return g.raft.CommitIndex() > g.raft.AppliedIndex()+appendEntriesMax
}
