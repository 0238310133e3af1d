package node

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/failpoint"
	"headcount/raftgroup"
)

const (
	reconcileEvery = 500 * time.Millisecond
	// caughtUpEntries is how far a nonvoter may lag when it becomes a voter: the
	// entries it lacks then delay a commit that needs it by no more than a moment.
	caughtUpEntries = 64
	// preferenceAfter is how long a term lasts before the leadership is handed to
	// the preferred leader: leaderships should not move while a cluster settles.
	preferenceAfter = 5 * time.Second
)

// reconciler brings one group's configuration to the cluster's placement.
type reconciler struct {
	group      *raftgroup.Group
	self       string
	want       []string // the nodes that shall vote
	preferred  string   // the node that shall lead, "" for any
	revision   uint64   // of the document that asks for them
	keepsCount bool     // no voter is removed while that would leave fewer than are wanted
	peers      *peers
	logger     *slog.Logger
}

// reconcile makes at most one change towards the placement; the group's leader calls it
// periodically. Nodes are added as nonvoters and vote once they have caught up. Other nodes are
// removed, the leader only after it has handed its leadership over.
func (r reconciler) reconcile(ctx context.Context) {
	servers := r.group.Servers()
	for _, id := range r.want {
		if r.admit(ctx, id, servers) {
			return
		}
	}
	if _, known := r.peers.document().Nodes[r.self]; !known {
		// This node has left the cluster, but leads: the others no longer know its address, and
		// may need its vote. So it removes itself.
		r.change(ctx, failpoint.ServerRemoved, "removed", r.self, r.group.RemoveServer)
		return
	}
	if !slices.Contains(r.want, r.self) {
		r.transfer(ctx, r.successor(servers))
		return
	}
	for _, s := range servers {
		if !slices.Contains(r.want, string(s.ID)) {
			if r.keepsCount && s.Suffrage == raft.Voter && len(r.group.Voters()) <= len(r.want) {
				continue
			}
			if !r.canLose(servers, s.ID) {
				return // until the others are back
			}
			r.change(ctx, failpoint.ServerRemoved, "removed", string(s.ID), r.group.RemoveServer)
			return
		}
	}
	r.prefer(ctx, servers)
}

// isDone reports whether those that shall vote do, and the group has no others.
func (r reconciler) isDone() bool {
	servers := r.group.Servers()
	return len(servers) == len(r.want) && !slices.ContainsFunc(servers, func(s raft.Server) bool {
		return s.Suffrage != raft.Voter || !slices.Contains(r.want, string(s.ID))
	})
}

// admit adds a node as a nonvoter, or lets it vote if it has caught up. It reports whether it
// changed anything.
func (r reconciler) admit(ctx context.Context, id string, servers []raft.Server) bool {
	s, present := server(servers, id)
	theirs, _ := r.peers.latest(id)
	switch {
	case !present:
		return r.change(ctx, failpoint.ServerAdded, "added as nonvoter", id, r.group.AddNonvoter)
	case s.Suffrage != raft.Voter && theirs.Groups[r.group.Name()].Kept >= r.revision && r.caughtUp(id):
		return r.change(ctx, failpoint.ServerPromoted, "made voter", id, r.group.AddVoter)
	}
	return false
}

// caughtUp reports whether a node's replica, by its own last report, had nearly all
// that was committed when the report came.
func (r reconciler) caughtUp(id string) bool {
	lag, ok := r.peers.lag(id, r.group.Name())
	return ok && lag <= caughtUpEntries
}

// canLose reports whether the group would still have a majority without a server: of
// the voters that stay, so many are caught up that they can commit.
func (r reconciler) canLose(servers []raft.Server, id raft.ServerID) bool {
	stay, fit := 0, 0
	for _, s := range servers {
		if s.ID == id || s.Suffrage != raft.Voter {
			continue
		}
		stay++
		if string(s.ID) == r.self || r.caughtUp(string(s.ID)) {
			fit++
		}
	}
	return fit >= stay/2+1
}

func (r reconciler) change(ctx context.Context, step failpoint.Step, what, id string, begin func(ctx context.Context, id string) error) bool {
	if err := begin(ctx, id); err != nil {
		r.logger.Warn("server not "+what+" yet", "node", id, "err", err)
		return false
	}
	r.logger.Info("server "+what, "node", id)
	failpoint.Reach(step, r.group.Name())
	return true
}

// successor picks a voter to lead in this node's place.
func (r reconciler) successor(servers []raft.Server) string {
	for _, id := range r.want {
		if s, ok := server(servers, id); ok && s.Suffrage == raft.Voter && r.peers.alive(id) && r.caughtUp(id) {
			return id
		}
	}
	return ""
}

// prefer hands the leadership to the preferred leader, if that node is fit for it.
func (r reconciler) prefer(ctx context.Context, servers []raft.Server) {
	if r.preferred == "" || r.preferred == r.self || r.group.LeaderFor() < preferenceAfter {
		return
	}
	if s, ok := server(servers, r.preferred); ok && s.Suffrage == raft.Voter && r.caughtUp(r.preferred) {
		r.transfer(ctx, r.preferred)
	}
}

func (r reconciler) transfer(ctx context.Context, id string) {
	if id == "" {
		return
	}
	failpoint.Reach(failpoint.ServerChosen, r.group.Name())
	if err := r.group.TransferLeadership(ctx, id); err != nil {
		r.logger.Warn("leadership not transferred", "to", id, "err", err)
		return
	}
	r.logger.Info("leadership transferred", "to", id)
}

func server(servers []raft.Server, id string) (raft.Server, bool) {
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
	if i < 0 {
		return raft.Server{}, false
	}
	return servers[i], true
}
