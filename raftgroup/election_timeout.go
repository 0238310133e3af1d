package raftgroup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/wait"
)

// rewatchPause is how long a follower waits before it watches the same leader's process again.
const rewatchPause = 250 * time.Millisecond

// watchLeaderExit has each leader replaced without the timeout if its process ends, until ctx ends. A seeded
// group gets its first leader in the same way, because writes wait for it.
func (g *Group) watchLeaderExit(ctx context.Context) {
	for first := g.options.Seeded; ctx.Err() == nil; first = false {
		leader, until := g.Leader()
		following, cancel := context.WithCancel(until)
		forget := context.AfterFunc(ctx, cancel)
		if first && leader == "" {
			g.transport.ElectFirst(following)
		}
		for leader != "" && leader != g.options.Node && following.Err() == nil {
			g.transport.ReplaceOnExit(following, raft.ServerID(leader))
			wait.Pause(following, rewatchPause)
		}
		<-following.Done()
		forget()
		cancel()
	}
}

// watchLeader has Raft notice a silent leader as soon as the election timeout is over, until
// ctx ends.
//
// A follower that has heard nothing for a heartbeat timeout asks the others for their votes, and
// nobody grants one while it believes in a leader. Raft's library checks only once in one to two
// timeouts, drawn anew each time (raft v1.8.0, runFollower), and with three nodes both that are
// left must have checked: two and a half timeouts, mostly. So it is made to check when the time
// is over. The followers do so one after the other, because two that ask at the same moment may
// each vote for themselves, and then wait for another timeout. They also wait for that if the
// last to ask lacks an entry that another one has.
func (g *Group) watchLeader(ctx context.Context) {
	timeout := g.options.HeartbeatTimeout
	var followed raft.ServerID // the last leader that was heard in time; Raft may forget it before this loop wakes
	for ctx.Err() == nil {
		_, leader := g.raft.LeaderWithID()
		rank := electionRank(g.Servers(), leader, raft.ServerID(g.options.Node))
		if left := timeout + time.Duration(rank)*timeout/10 - g.leaderSilence(); left > 0 {
			followed = cmp.Or(leader, followed)
			wait.Pause(ctx, left)
			continue
		}
		g.warnOfSilence(followed)
		followed = ""
		if g.raft.State() == raft.Follower {
			g.checkLeader()
		}
		wait.Pause(ctx, timeout)
	}
}

// warnOfSilence logs that a voter has lost its leader. A replica that has left the group hears no leader either.
func (g *Group) warnOfSilence(leader raft.ServerID) {
	self := raft.ServerID(g.options.Node)
	votes := slices.ContainsFunc(g.Servers(), func(s raft.Server) bool { return s.ID == self && s.Suffrage == raft.Voter })
	if leader != "" && leader != self && votes && g.raft.State() != raft.Leader {
		g.logger.Warn("the leader is silent, so an election begins", "leader", leader)
	}
}

// leaderSilence says for how long nothing has come from a leader, also by Raft's own reckoning.
func (g *Group) leaderSilence() time.Duration {
	return min(time.Since(g.raft.LastContact()), time.Since(g.transport.LastHeartbeat()))
}

// electionRank is a follower's place, from 0 on, in the order in which voters ask for votes. A
// nonvoter's is 0.
func electionRank(servers []raft.Server, leader, follower raft.ServerID) int {
	ids := []raft.ServerID{}
	for _, s := range servers {
		if s.Suffrage == raft.Voter && s.ID != leader {
			ids = append(ids, s.ID)
		}
	}
	slices.Sort(ids)
	return max(0, slices.Index(ids, follower))
}

// checkLeader has a follower's Raft check now whether its leader is silent. It does so when its
// timeout becomes shorter; so the timeout is lengthened first.
func (g *Group) checkLeader() {
	for _, change := range []time.Duration{1, -1} {
		// It cannot fail: both are as valid as what was there.
		_ = g.reloadConfig(func(c *raft.ReloadableConfig) {
			c.HeartbeatTimeout += change
			c.ElectionTimeout += change
		})
	}
}

const (
	// electionSyncs is a few more syncs than a candidate and a voter make, one after the other, to note the term and the vote.
	electionSyncs = 16
	// pacedTimeoutMax is enough for any vote that its request waits for.
	pacedTimeoutMax = 15 * time.Second
)

// PaceElections lengthens the election timeout to suit voters whose disks need the given time for one sync. Otherwise each
// election would be abandoned before its votes are written. Only one goroutine may call it.
func (g *Group) PaceElections(sync time.Duration) {
	extra := max(min(electionSyncs*sync, pacedTimeoutMax)-g.options.ElectionTimeout, 0)
	if g.IsLeader() { // Raft also waits so long for a transfer, and takes no writes meanwhile
		extra = 0
	}
	change := extra - g.electionExtra
	if change == 0 {
		return
	}
	g.electionExtra = extra
	_ = g.reloadConfig(func(c *raft.ReloadableConfig) { c.ElectionTimeout += change }) // it is never below the valid one
	if extra == 0 && g.raft.State() == raft.Candidate {
		g.checkLeader() // which also has a candidate set its timer anew
	}
}

func (g *Group) reloadConfig(change func(*raft.ReloadableConfig)) error {
	g.configMu.Lock()
	defer g.configMu.Unlock()
	c := g.raft.ReloadableConfig()
	change(&c)
	return g.raft.ReloadConfig(c)
}
