package handover

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/fitness"
	"headcount/node/internal/groups"
	"headcount/raftgroup"
)

// A transfer that fails may hold up writes, so the next one waits, twice as long each time.
const (
	retryMin = time.Second
	retryMax = time.Minute
)

// retry is when a group's leadership is next offered.
type retry struct {
	pause time.Duration
	at    time.Time
}

// Act adjusts this node's election timing each time its fitness is judged, and hands over its leaderships while it is
// unfit, until ctx ends. Act does not run as a leader's duty, because duties begin only after a write has succeeded.
func (ct *Controller) Act(ctx context.Context) {
	var lastGrade fitness.Grade
	retries := make(map[string]*retry) // by group
	ct.judged.Until(ctx, func() bool {
		ct.paceElections()
		grade := ct.Peers.Grade(ct.Self)
		if grade != lastGrade {
			clear(retries)
		}
		lastGrade = grade
		if grade > fitness.Recovering {
			ct.handOver(ctx, grade, retries)
		}
		return false
	})
}

// handOver gives away all that this node leads.
func (ct *Controller) handOver(ctx context.Context, grade fitness.Grade, retries map[string]*retry) {
	state := ct.Document.Newest()
	var moving sync.WaitGroup
	defer wait.For(&moving)
	for _, group := range ct.Groups.All() {
		next := cmp.Or(retries[group.Name()], new(retry))
		retries[group.Name()] = next
		mayLead := func(id string) bool { return stays(state, group.Name(), id) }
		moving.Go(func() {
			if time.Now().After(next.at) && ct.Groups.HandOver(ctx, group, grade, mayLead) {
				next.pause = min(max(2*next.pause, retryMin), retryMax)
				next.at = time.Now().Add(next.pause)
			}
		})
	}
}

// stays reports whether a voter is to remain in a group. Any other would hand the leadership on, or back.
func stays(s *cluster.State, group, id string) bool {
	for number, shard := range s.Shards {
		if groups.ShardName(uint32(number)) == group {
			return shard.StaysOn(id)
		}
	}
	return s.Nodes[id].State != cluster.Leaving
}

// paceElections tells each group how slow a disk its next election may have to wait for.
func (ct *Controller) paceElections() {
	syncs := map[string]time.Duration{ct.Self: ct.latest.Load().signs.Sync}
	for id := range ct.Document.Newest().Nodes {
		if r, heard := ct.Peers.Latest(id); heard {
			syncs[id] = r.Fitness.Sync
		}
	}
	for _, group := range ct.Groups.All() {
		group.PaceElections(majoritySync(group, syncs))
	}
}

// majoritySync returns the time in which a majority syncs without the leader, 0 if too few voters answer.
func majoritySync(group *raftgroup.Group, syncs map[string]time.Duration) time.Duration {
	leader, _ := group.Leader()
	voters := group.Voters()
	var times []time.Duration
	for _, id := range voters {
		if took, heard := syncs[id]; heard && id != leader {
			times = append(times, took)
		}
	}
	if len(times) <= len(voters)/2 {
		return 0
	}
	slices.Sort(times)
	return times[len(voters)/2]
}
