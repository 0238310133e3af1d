package raftgroup

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// leadership is who leads a group, as far as this node knows.
type leadership struct {
	notify   chan bool             // Raft says when this node begins or ceases to lead
	changes  chan raft.Observation // another node leads, or none
	observer *raft.Observer
	elected  atomic.Uint64 // leaders so far

	mu struct {
		sync.Mutex
		leader  string          // "" if none is known
		lost    time.Time       // when the last leader was lost
		current context.Context // ends when another leads
		end     context.CancelFunc
		began   time.Time // this node's last leadership
	}
}

func (l *leadership) init() {
	l.notify = make(chan bool, 64)             // Raft waits when it is full: far more than a term's changes
	l.changes = make(chan raft.Observation, 8) // a full one is fine: what counts is that there is one
	l.mu.current, l.mu.end = context.WithCancel(context.Background())
}

// observe has Raft tell who leads.
func (l *leadership) observe(r *raft.Raft) {
	l.observer = raft.NewObserver(l.changes, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r.RegisterObserver(l.observer)
}

func (l *leadership) close(r *raft.Raft) {
	r.DeregisterObserver(l.observer)
	l.mu.Lock()
	l.mu.end()
	l.mu.Unlock()
}

// Run follows who leads, and calls lead under a context that ends with this node's leadership.
// lead has returned before the next leadership begins. Run returns when ctx has ended.
func (g *Group) Run(ctx context.Context, lead func(ctx context.Context)) {
	var leading sync.WaitGroup
	endTerm := func() {}
	defer func() {
		endTerm()
		leading.Wait()
	}()
	for {
		g.updateLeader()
		if !g.IsLeader() { // Raft says so only once it has written the next term
			endTerm()
		}
		select {
		case <-g.whileRaftLags():
		case leads := <-g.leadership.notify:
			g.updateLeader()
			endTerm()
			if leads {
				leading.Wait()
				g.leadership.begin()
				endTerm = beginTerm(ctx, &leading, lead)
			}
		case <-g.leadership.changes:
		case <-g.transport.LeaderChanged():
		case <-ctx.Done():
			return
		}
	}
}

// whileRaftLags returns a timer if the leader is known only from a heartbeat, since no event tells when that is outdated.
func (g *Group) whileRaftLags() <-chan time.Time {
	known, _ := g.Leader()
	if _, id := g.raft.LeaderWithID(); string(id) == known {
		return nil
	}
	return time.After(g.options.HeartbeatTimeout / 10)
}

// beginTerm calls lead in a goroutine, and returns what ends its context.
func beginTerm(ctx context.Context, leading *sync.WaitGroup, lead func(ctx context.Context)) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	leading.Go(func() { lead(ctx) })
	return cancel
}

func (l *leadership) begin() {
	l.mu.Lock()
	l.mu.began = time.Now()
	l.mu.Unlock()
}

func (g *Group) updateLeader() {
	id := g.transport.Leader()
	l := &g.leadership
	l.mu.Lock()
	defer l.mu.Unlock()
	if string(id) == l.mu.leader {
		return
	}
	l.mu.end()
	if l.mu.leader != "" {
		l.mu.lost = time.Now()
	}
	if l.mu.leader = string(id); id != "" {
		l.elected.Add(1)
	}
	l.mu.current, l.mu.end = context.WithCancel(context.Background())
}

// Leader returns the ID of the node that leads, "" if none is known, and a context that ends
// when that changes.
func (g *Group) Leader() (id string, until context.Context) {
	g.leadership.mu.Lock()
	defer g.leadership.mu.Unlock()
	return g.leadership.mu.leader, g.leadership.mu.current
}

// SinceLeaderLost says how long ago the last leader was lost.
func (g *Group) SinceLeaderLost() time.Duration {
	g.leadership.mu.Lock()
	defer g.leadership.mu.Unlock()
	return time.Since(g.leadership.mu.lost)
}

// IsLeader reports whether this node believes that it leads. [Group.Barrier] makes sure that it
// has all that was committed before.
func (g *Group) IsLeader() bool { return g.transport.IsLeader() }

// TransferLeadership asks a voter to lead in this node's place, "" for any that has caught up,
// and waits until it does. A voter that is down or far behind holds up no write; one that fails
// during the transfer does so for about an election timeout.
func (g *Group) TransferLeadership(ctx context.Context, to string) error {
	if to == "" {
		return g.TransferLeadershipToAny(ctx, g.Voters())
	}
	return g.TransferLeadershipToAny(ctx, []string{to})
}

// TransferLeadershipToAny is like [Group.TransferLeadership], and chooses the first of the voters to catch up.
func (g *Group) TransferLeadershipToAny(ctx context.Context, voters []string) error {
	return g.transport.TransferLeadership(ctx, voters, g.options.ElectionTimeout)
}

// Resign ends this node's leadership of a term at once, even if its disk hangs. The group has no leader until the
// heartbeat timeout has passed, and may elect this node again.
func (g *Group) Resign(term uint64) { g.transport.Resign(term) }

// LeaderFor says for how long this node has led. It is meaningful while it does.
func (g *Group) LeaderFor() time.Duration {
	g.leadership.mu.Lock()
	defer g.leadership.mu.Unlock()
	return time.Since(g.leadership.mu.began)
}

// FollowerTerm returns the term with which a node last answered a heartbeat of this node, and a moment at
// which it had no later term. Both are zero if that is not known.
func (g *Group) FollowerTerm(node string) (term uint64, at time.Time) {
	return g.transport.FollowerTerm(raft.ServerID(node))
}
