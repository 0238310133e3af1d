package link

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/wait"
)

// commitCheckEvery is how often awaitRemoval reads the commit index. Raft announces no change of it.
const commitCheckEvery = 20 * time.Millisecond

// awaitRemoval holds back a request that takes its receiver's vote away, until the others have committed that.
//
// A server that has no vote in its latest configuration never campaigns, even if that configuration is not
// committed (raft v1.8.0, runFollower). If the leader fails when only this server has the entry, the others still
// need its vote, and it refuses them because its log is longer. Then nobody is elected.
//
// Holding a request back is a delay of the network, and so is safe. The commit does not wait for it: an uncommitted
// configuration of the leader's own term is its latest, in which the receiver does not count.
func (t *Transport) awaitRemoval(id raft.ServerID, a *raft.AppendEntriesRequest) error {
	for _, entry := range a.Entries {
		if entry.Type != raft.LogConfiguration || entry.Term != a.Term || hasVote(raft.DecodeConfiguration(entry.Data), id) {
			continue
		}
		for t.raft.Load().CommitIndex() < entry.Index {
			if wait.Pause(t.stopped, commitCheckEvery); t.stopped.Err() != nil || !t.leads(a.Term) {
				return raft.ErrLeadershipLost
			}
		}
	}
	return nil
}

func hasVote(c raft.Configuration, id raft.ServerID) bool {
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return s.ID == id && s.Suffrage == raft.Voter })
}
