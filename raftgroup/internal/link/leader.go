package link

import (
	"time"

	"github.com/hashicorp/raft"
)

// Raft learns and tells who leads in its main loop, which may be waiting for the disk: it takes several syncs to note a
// new term and a vote. What is here does without that loop.

// Resign gives up the leadership of a term by sending nothing more in it, so that the followers elect another leader after
// the heartbeat timeout. To Raft that is a loss of messages, and so it is safe.
func (t *Transport) Resign(term uint64) {
	t.resigned.Store(term)
	t.leaderChanged.Notify()
}

// IsLeader reports whether this node leads, and has not resigned.
func (t *Transport) IsLeader() bool {
	r := t.raft.Load()
	return r.State() == raft.Leader && r.CurrentTerm() != t.resigned.Load()
}

// Leader returns the node that leads, "" if none is known. That is the sender of a fresh heartbeat, even if Raft has yet
// to get it.
func (t *Transport) Leader() raft.ServerID {
	r := t.raft.Load()
	if last := t.lastHeartbeat.Load(); last.from != "" && last.term >= r.CurrentTerm() && time.Since(last.at) < t.options.HeartbeatTimeout {
		return last.from
	}
	_, id := r.LeaderWithID()
	if id == t.options.Node && !t.IsLeader() {
		return ""
	}
	return id
}

// LeaderChanged gets a value when [Transport.Leader] may have changed although Raft has observed nothing.
func (t *Transport) LeaderChanged() <-chan struct{} { return t.leaderChanged }
