// Package diskroom refuses writes before the disks of a shard's majority are full.
//
// A follower cannot refuse what is committed, so the node that a client asks refuses for the voters, by their reports. It
// knows the kind of each write, whereas a leader could only refuse whole batches. A minority with full disks stops
// nothing: such a node ends when its log cannot grow.
//
//	room.go       what is kept free from each kind of write, and which voter decides
//	guard.go      the verdict on each shard, kept up to date
//	estimate.go   what the other nodes have written since their reports
//	own.go        measuring this node's disk, and freeing what its replicas can do without
//
// A leader whose shard is refused also shortens the window, once PostgreSQL takes rows: see package replica.
package diskroom

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/errcode"
	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/node/internal/shards"
)

const (
	// checkEvery bounds by how much bulk writes overrun the room.
	checkEvery = 50 * time.Millisecond
	// While all disks have ampleRoom, a check every checkAmpleEvery is enough.
	ampleRoom       = 4 << 30
	checkAmpleEvery = time.Second
	// resumeRoom is what writes need once they have been refused, so that a full disk gives a steady answer.
	resumeRoom = 8 << 20
)

// Env is what a [Guard] is given.
type Env struct {
	Self   string // the node's ID
	Dir    string // its data directory
	Peers  *peers.Peers
	Shards *shards.Set
}

// Guard tracks the disks of all nodes, and refuses the writes that would not fit. Its methods may be called from any
// goroutine.
type Guard struct {
	Env
	own     atomic.Pointer[peers.DiskRoom]
	verdict atomic.Pointer[verdict]
}

// verdict is the result of one check.
type verdict struct {
	shards  []shardVerdict
	refuses bool // some shard refuses some kind of write
}

type shardVerdict struct {
	room     voterRoom                // for additions
	refusals [kinds]*fault.NotApplied // nil: that kind is taken
}

// shard returns false for a shard that has not been checked yet.
func (v *verdict) shard(number int) (_ shardVerdict, checked bool) {
	if v == nil || number >= len(v.shards) {
		return shardVerdict{}, false
	}
	return v.shards[number], true
}

// Admit returns a *NotApplied if the shard of a record's user has no room for it.
func (gd *Guard) Admit(r *fsm.Record) error {
	if v := gd.verdict.Load(); v == nil || !v.refuses {
		return nil
	}
	return gd.AdmitTo(gd.Shards.Core().ShardOf(r.ID).Number, r.Op)
}

// AdmitTo is [Guard.Admit] for a caller that knows the shard.
func (gd *Guard) AdmitTo(shard uint32, op fsm.Op) error {
	s, _ := gd.verdict.Load().shard(int(shard))
	if refusal := s.refusals[kindOf(op)]; refusal != nil {
		return refusal
	}
	return nil
}

// OutboxRoom returns by how many bytes a shard's outbox can grow before some node may refuse additions. If the result is not
// positive, the outbox would have to shrink by so much for all nodes to accept them.
//
// It does not depend on whether this node refuses. Within resumeRoom, a node goes on refusing once it has begun, so the
// leader, which alone can shorten the window, may accept additions while another node does not.
func (gd *Guard) OutboxRoom(shard uint32) int64 {
	s, checked := gd.verdict.Load().shard(int(shard))
	if !checked {
		return unknownRoom
	}
	return (s.room.bytes - resumeRoom) / int64(growthFactor*s.room.replicas)
}

// Findings names the shards that refuse writes.
func (gd *Guard) Findings() (found []finding.Finding) {
	v := gd.verdict.Load()
	if v == nil {
		return nil
	}
	for number, s := range v.shards {
		for k := erasures; k >= additions; k-- {
			if refusal := s.refusals[k]; refusal != nil {
				found = append(found, finding.New(finding.DiskFull, "%s", refusal.Reason).In(number))
				break
			}
		}
	}
	return found
}

// Watch keeps track of which writes each shard must refuse for lack of disk space, until ctx ends.
func (gd *Guard) Watch(ctx context.Context) {
	estimate := estimator{reports: make(map[string]heardRoom)}
	for ctx.Err() == nil {
		pause := checkEvery
		if c := gd.Shards.Core(); c != nil {
			all := gd.disksOf(c, &estimate)
			gd.verdict.Store(judge(c.Placed, all, gd.verdict.Load()))
			if all.haveAmpleRoom() {
				pause = wait.UntilNext(checkAmpleEvery)
			}
		}
		wait.Pause(ctx, pause)
	}
}

// disksOf measures this node's disk, and estimates the disks of the other nodes.
func (gd *Guard) disksOf(c *shards.Core, estimate *estimator) disks {
	own := measure(gd.Dir, c)
	gd.own.Store(own)
	estimate.advance(writtenBy(c))
	all := disks{gd.Self: own}
	for _, id := range c.Document.NodeIDs() {
		if r, heard := gd.Peers.Latest(id); heard && id != gd.Self {
			all[id] = estimate.roomOf(id, r.DiskRoom)
		}
	}
	return all
}

func (all disks) haveAmpleRoom() bool {
	for _, d := range all {
		if d != nil && d.FreeBytes-Kept(*d) < ampleRoom {
			return false
		}
	}
	return true
}

// judge returns the verdict that follows an earlier one, which may be nil.
func judge(placed []cluster.Shard, all disks, earlier *verdict) *verdict {
	v := &verdict{shards: make([]shardVerdict, len(placed))}
	for number, shard := range placed {
		before, _ := earlier.shard(number)
		v.shards[number].room = all.roomOfMajority(shard, additions)
		for k := range kinds {
			needed := int64(0)
			if before.refusals[k] != nil {
				needed = resumeRoom
			}
			room := all.roomOfMajority(shard, k)
			if room.bytes >= needed {
				break
			}
			v.shards[number].refusals[k], v.refuses = newRefusal(k, room.node), true
		}
	}
	return v
}

func newRefusal(k kind, node string) *fault.NotApplied {
	refused := [kinds]string{additions: "additions", removals: "additions and removals", erasures: "all writes"}[k]
	return &fault.NotApplied{Code: errcode.DiskFull, RetryAfter: 5 * time.Second, Reason: fmt.Sprintf(
		"%s are refused, because the disk of node %s is nearly full, and the nodes that have more room are not a majority", refused, node)}
}
