package raftgroup

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// configChangeTimeout bounds how long a change of the configuration waits until Raft takes it.
const configChangeTimeout = 5 * time.Second

// Role is what a replica does in its group.
type Role string

// The roles.
const (
	Leader    Role = "leader"
	Follower  Role = "follower"
	Candidate Role = "candidate"
	Nonvoter  Role = "nonvoter"
)

// Status is a replica as Raft knows it.
type Status struct {
	Role      Role
	Term      uint64
	Applied   uint64 // index
	Committed uint64 // index
	Servers   []raft.Server
	// ServersCommitted says that this node leads and no change of Servers is in progress.
	ServersCommitted bool
}

// Status returns this replica's role, term, indexes and configuration.
func (g *Group) Status() Status {
	s := Status{
		Servers: g.Servers(), // first: a change that begins later is then seen below
		Term:    g.Term(), Applied: g.raft.AppliedIndex(), Committed: g.CommitIndex(),
	}
	s.Role = g.role(s.Servers)
	s.ServersCommitted = s.Role == Leader && g.configChanges.Load() == 0
	return s
}

func (g *Group) role(servers []raft.Server) Role {
	switch {
	case g.IsLeader():
		return Leader
	case g.raft.State() == raft.Candidate:
		return Candidate
	}
	if slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == g.options.Node && s.Suffrage == raft.Voter }) {
		return Follower
	}
	return Nonvoter
}

// Term returns the latest term that this node knows of.
func (g *Group) Term() uint64 { return g.raft.CurrentTerm() }

// CommitIndex returns the highest log index that Raft knows to be committed.
func (g *Group) CommitIndex() uint64 { return g.raft.CommitIndex() }

// LastIndex returns the index of the last entry that Raft has, be it committed or not.
func (g *Group) LastIndex() uint64 { return g.raft.LastIndex() }

// LastContact returns when this node last heard from a leader.
func (g *Group) LastContact() time.Time { return g.raft.LastContact() }

// Servers returns the latest configuration, be it committed or not.
func (g *Group) Servers() []raft.Server {
	f := g.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// Voters returns the IDs of the servers that vote.
func (g *Group) Voters() []string {
	var ids []string
	for _, s := range g.Servers() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// AddNonvoter has a node follow the group without a vote. This node must lead.
func (g *Group) AddNonvoter(ctx context.Context, id string) error {
	return g.changeServers(ctx, func() raft.Future {
		return g.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, configChangeTimeout)
	})
}

// AddVoter gives a node a vote. This node must lead. A node without the group's log must be a
// nonvoter first: as a voter it would count for the majority while it can confirm nothing.
func (g *Group) AddVoter(ctx context.Context, id string) error {
	return g.changeServers(ctx, func() raft.Future {
		return g.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, configChangeTimeout)
	})
}

// Demote takes a node's vote away, if it has one, and returns once a majority has committed that.
// The node follows the group without a vote. This node must lead.
func (g *Group) Demote(ctx context.Context, id string) error {
	return g.changeServers(ctx, func() raft.Future { return g.raft.DemoteVoter(raft.ServerID(id), 0, configChangeTimeout) })
}

// RemoveServer takes a node out of the group. This node must lead.
func (g *Group) RemoveServer(ctx context.Context, id string) error {
	return g.changeServers(ctx, func() raft.Future { return g.raft.RemoveServer(raft.ServerID(id), 0, configChangeTimeout) })
}

func (g *Group) changeServers(ctx context.Context, begin func() raft.Future) error {
	g.configChanges.Add(1)
	defer g.configChanges.Add(-1) // it is committed, or this leadership is over
	return await(ctx, begin())
}

func configurationOf(voters ...string) (c raft.Configuration) {
	for _, id := range voters {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id), Suffrage: raft.Voter})
	}
	return c
}
