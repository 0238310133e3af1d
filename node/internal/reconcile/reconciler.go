package reconcile

import (
	"context"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/failpoint"
	"headcount/node/internal/fitness"
)

const (
	// Every is how often a leader takes a step.
	Every = 500 * time.Millisecond
	// A group takes no writes during a transfer of its leadership. So after one that has failed the next waits, twice
	// as long each time.
	transferPauseMin = 4 * time.Second
	transferPauseMax = 2 * time.Minute
)

// Group is a Raft group that this node leads: a *raftgroup.Group.
type Group interface {
	Name() string
	Servers() []raft.Server
	CommitIndex() uint64
	LeaderFor() time.Duration
	AddNonvoter(ctx context.Context, id string) error
	AddVoter(ctx context.Context, id string) error
	RemoveServer(ctx context.Context, id string) error
	TransferLeadership(ctx context.Context, to string) error
}

// Peers is what this node knows of the cluster's nodes: a *peers.Peers.
type Peers interface {
	IsMember(id string) bool
	Follows(id, group string, entry uint64) bool
	Kept(id, group string) uint64
	Grade(id string) fitness.Grade
}

// Reconciler takes the steps of one group for one term. It is for one goroutine.
type Reconciler struct {
	group  Group
	self   string
	peers  Peers
	logger *slog.Logger

	changed   uint64             // an index that includes the last change of the configuration, and an entry of this term
	transfers map[string]backoff // by the node that did not take over
}

// backoff says when to try again.
type backoff struct {
	pause time.Duration
	until time.Time
}

// New returns a Reconciler for a group. Call it once this node leads the group, and has committed an entry.
func New(g Group, self string, peers Peers, logger *slog.Logger) *Reconciler {
	return &Reconciler{group: g, self: self, peers: peers, logger: logger, changed: g.CommitIndex(), transfers: make(map[string]backoff)}
}

// View returns the group as this node sees it now. To count as caught up, a replica must have applied the last change of the
// configuration: in an idle group, one that is stuck is never far behind.
func (r *Reconciler) View() View {
	v := View{Leader: r.self, LeaderFor: r.group.LeaderFor(), HasLeft: !r.peers.IsMember(r.self)}
	for _, s := range r.group.Servers() {
		id, name := string(s.ID), r.group.Name()
		v.Servers = append(v.Servers, Server{
			ID: id, Votes: s.Suffrage == raft.Voter, CaughtUp: id == r.self || r.peers.Follows(id, name, r.changed),
			Kept: r.peers.Kept(id, name), BackingOff: time.Now().Before(r.transfers[id].until), Grade: r.peers.Grade(id),
		})
	}
	return v
}

// Step makes one change towards what is wanted, or a promotion and the removal that it allows. It logs a failure: the
// next call tries again.
func (r *Reconciler) Step(ctx context.Context, want Want) {
	view := r.View()
	switch step := Next(view, want); step.Action {
	case None:
		if !view.IsDone(want) {
			r.logger.Debug("the next change of servers has to wait")
		}
	case Add:
		r.change(ctx, failpoint.ServerAdded, "added as nonvoter", step.Node, r.group.AddNonvoter)
	case Promote:
		if r.change(ctx, failpoint.ServerPromoted, "made voter", step.Node, r.group.AddVoter) {
			r.removeReplaced(ctx, view, want)
		}
	case Remove:
		r.change(ctx, failpoint.ServerRemoved, "removed", step.Node, r.group.RemoveServer)
	case Transfer:
		r.transfer(ctx, step.Node)
	}
}

// removeReplaced removes the voter that a promotion has replaced, without waiting for reports. While both vote, the
// failure of a zone that has both leaves half of the voters, which is no majority.
//
// Those who had caught up before the promotion still count as such. The majority that has just committed it is a
// majority without any one voter too, and the replica that is removed keeps its data until its successor has reported.
func (r *Reconciler) removeReplaced(ctx context.Context, before View, want Want) {
	view := r.View()
	for i, s := range view.Servers {
		earlier, _ := before.server(s.ID)
		view.Servers[i].CaughtUp = earlier.CaughtUp
	}
	if step := Next(view, want); step.Action == Remove {
		r.change(ctx, failpoint.ServerRemoved, "removed", step.Node, r.group.RemoveServer)
	}
}

func (r *Reconciler) change(ctx context.Context, step failpoint.Step, what, id string, commit func(ctx context.Context, id string) error) (ok bool) {
	if err := commit(ctx, id); err != nil {
		r.logger.Warn("server not "+what+" yet; trying again", "member", id, "err", err)
		return false
	}
	r.changed = r.group.CommitIndex()
	r.logger.Info("server "+what, "member", id)
	failpoint.Reach(step, r.group.Name())
	return true
}

func (r *Reconciler) transfer(ctx context.Context, id string) {
	failpoint.Reach(failpoint.ServerChosen, r.group.Name())
	if err := r.group.TransferLeadership(ctx, id); err != nil && ctx.Err() == nil { // success ends ctx
		pause := min(max(2*r.transfers[id].pause, transferPauseMin), transferPauseMax)
		r.transfers[id] = backoff{pause, time.Now().Add(pause)}
		r.logger.Warn("leadership not transferred", "to", id, "err", err, "nextAttemptIn", pause)
		return
	}
	r.logger.Info("leadership transferred", "to", id)
}
