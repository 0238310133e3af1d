package node

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/failpoint"
	"headcount/node/internal/peers"
	"headcount/raftgroup"
)

const (
	reconcileEvery = 500 * time.Millisecond
	// preferenceAfter is how long a term lasts before the leadership is handed to
	// the preferred leader: leaderships should not move while a cluster settles.
	preferenceAfter = 5 * time.Second
	// A group takes no writes during a transfer of its leadership. So after one that has failed the next waits, twice
	// as long each time.
	transferPauseMin = 4 * time.Second
	transferPauseMax = 2 * time.Minute
)

// reconciler brings one group's configuration to the cluster's placement, for one term.
type reconciler struct {
	group      *raftgroup.Group
	self       string
	want       []string // the nodes that shall vote
	arriving   []string // those of them that take the place of others
	preferred  string   // the node that shall lead, "" for any
	revision   uint64   // of the document that asks for them
	keepsCount bool     // no voter is removed while that would leave fewer than are wanted
	peers      *peers.Peers
	logger     *slog.Logger

	changed   uint64             // an index that includes the last change of the configuration, and an entry of this term
	transfers map[string]backoff // by the node that did not take over
}

// backoff says when to try again.
type backoff struct {
	pause time.Duration
	until time.Time
}

// newReconciler is called once this node leads the group, and has committed an entry.
func (n *Node) newReconciler(g *raftgroup.Group, logger *slog.Logger) *reconciler {
	return &reconciler{group: g, self: n.options.Self.ID, peers: n.peers, logger: logger, changed: g.CommitIndex(), transfers: make(map[string]backoff)}
}

// reconcile makes at most one change towards the placement; the group's leader calls it
// periodically. Nodes are added as nonvoters and vote once they have caught up. Other nodes are
// removed, the leader only after it has handed its leadership over.
func (r *reconciler) reconcile(ctx context.Context) {
	servers := r.group.Servers()
	for _, id := range r.want {
		if r.admit(ctx, id, servers) {
			return
		}
	}
	if _, known := r.peers.Document.Newest().Nodes[r.self]; !known {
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
			if r.keepsCount && s.Suffrage == raft.Voter && (len(r.group.Voters()) <= len(r.want) || !r.successorsFollow()) {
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
func (r *reconciler) isDone() bool {
	servers := r.group.Servers()
	return len(servers) == len(r.want) && !slices.ContainsFunc(servers, func(s raft.Server) bool {
		return s.Suffrage != raft.Voter || !slices.Contains(r.want, string(s.ID))
	})
}

// admit adds a node as a nonvoter, or lets it vote if it has caught up. It reports whether it
// changed anything.
func (r *reconciler) admit(ctx context.Context, id string, servers []raft.Server) bool {
	s, present := server(servers, id)
	theirs, _ := r.peers.Latest(id)
	switch {
	case !present:
		return r.change(ctx, failpoint.ServerAdded, "added as nonvoter", id, r.group.AddNonvoter)
	case s.Suffrage != raft.Voter && theirs.Groups[r.group.Name()].Kept >= r.revision && r.caughtUp(id):
		return r.change(ctx, failpoint.ServerPromoted, "made voter", id, r.group.AddVoter)
	}
	return false
}

// caughtUp reports whether a node's replica has shown that it follows the log. It must have applied the last change
// of the configuration: in an idle group, one that is stuck is never far behind.
func (r *reconciler) caughtUp(id string) bool {
	return id == r.self || r.peers.Follows(id, r.group.Name(), r.changed)
}

// successorsFollow reports whether all arriving replicas have caught up. Until then no other loses its vote or its data.
func (r *reconciler) successorsFollow() bool {
	return !slices.ContainsFunc(r.arriving, func(id string) bool { return !r.caughtUp(id) })
}

func (r *reconciler) mayLead(id string) bool {
	return r.caughtUp(id) && time.Now().After(r.transfers[id].until)
}

// canLose reports whether the group would still have a majority without a server: of
// the voters that stay, so many are caught up that they can commit.
func (r *reconciler) canLose(servers []raft.Server, id raft.ServerID) bool {
	stay, fit := 0, 0
	for _, s := range servers {
		if s.ID == id || s.Suffrage != raft.Voter {
			continue
		}
		stay++
		if r.caughtUp(string(s.ID)) {
			fit++
		}
	}
	return fit >= stay/2+1
}

func (r *reconciler) change(ctx context.Context, step failpoint.Step, what, id string, begin func(ctx context.Context, id string) error) bool {
	if err := begin(ctx, id); err != nil {
		r.logger.Warn("server not "+what+" yet", "node", id, "err", err)
		return false
	}
	r.changed = r.group.CommitIndex()
	r.logger.Info("server "+what, "node", id)
	failpoint.Reach(step, r.group.Name())
	return true
}

// successor picks a voter to lead in this node's place.
func (r *reconciler) successor(servers []raft.Server) string {
	for _, id := range r.want {
		if s, ok := server(servers, id); ok && s.Suffrage == raft.Voter && r.mayLead(id) {
			return id
		}
	}
	return ""
}

// prefer hands the leadership to the preferred leader, if that node is fit for it.
func (r *reconciler) prefer(ctx context.Context, servers []raft.Server) {
	if r.preferred == "" || r.preferred == r.self || r.group.LeaderFor() < preferenceAfter {
		return
	}
	if s, ok := server(servers, r.preferred); ok && s.Suffrage == raft.Voter && r.mayLead(r.preferred) {
		r.transfer(ctx, r.preferred)
	}
}

func (r *reconciler) transfer(ctx context.Context, id string) {
	if id == "" {
		return
	}
	failpoint.Reach(failpoint.ServerChosen, r.group.Name())
	if err := r.group.TransferLeadership(ctx, id); err != nil && ctx.Err() == nil { // success ends ctx
		pause := min(max(2*r.transfers[id].pause, transferPauseMin), transferPauseMax)
		r.transfers[id] = backoff{pause, time.Now().Add(pause)}
		r.logger.Warn("leadership not transferred", "to", id, "err", err, "nextAttemptIn", pause)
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
