package handover

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/node/internal/fitness"
	"headcount/node/internal/groups"
	"headcount/raftgroup"
)

// A transfer that fails may hold up writes, so the next one waits, twice as long each time.
const (
	retryMin = time.Second
	retryMax = time.Minute
)

// Act follows each verdict until ctx ends. It is no duty of a leader, because those begin with a write.
func (k *Keeper) Act(ctx context.Context) {
	var lastGrade fitness.Grade
	var failedAt time.Time
	var pause time.Duration
	k.judged.Until(ctx, func() bool {
		k.paceElections()
		grade := k.Peers.Grade(k.Self)
		if grade != lastGrade {
			lastGrade, pause = grade, 0
		}
		if grade > fitness.Recovering && time.Since(failedAt) >= pause && k.handOver(ctx, grade) {
			failedAt, pause = time.Now(), min(max(2*pause, retryMin), retryMax)
		}
		return false
	})
}

// handOver gives away all that this node leads, and reports whether any transfer has failed.
func (k *Keeper) handOver(ctx context.Context, grade fitness.Grade) (failed bool) {
	state := k.Document.Newest()
	var moving sync.WaitGroup
	var anyFailed atomic.Bool
	for _, group := range k.Groups.All() {
		moving.Go(func() {
			if k.Groups.HandOver(ctx, group, grade, func(id string) bool { return stays(state, group.Name(), id) }) {
				anyFailed.Store(true)
			}
		})
	}
	moving.Wait()
	return anyFailed.Load()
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
func (k *Keeper) paceElections() {
	syncs := map[string]time.Duration{k.Self: k.latest.Load().signs.Sync}
	for id := range k.Document.Newest().Nodes {
		if r, heard := k.Peers.Latest(id); heard {
			syncs[id] = r.Fitness.Sync
		}
	}
	for _, group := range k.Groups.All() {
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
