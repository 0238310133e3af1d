package diskroom

import (
	"context"
	"math"
	"runtime"
	"time"

	"headcount/internal/resource"
	"headcount/internal/wait"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/node/internal/shards"
)

const freeEvery = 2 * time.Second

// Own returns the room of this node's disk, or nil if that is not known.
func (gd *Guard) Own() *peers.DiskRoom { return gd.own.Load() }

func measure(dir string, c *shards.Core) *peers.DiskRoom {
	space, known := resource.Disk(dir)
	if !known {
		return nil
	}
	room := &peers.DiskRoom{FreeBytes: space.Free}
	for _, r := range c.Replicas() {
		room.SnapshotBytes += snapshotBytes(r)
		room.Replicas++
	}
	return room
}

// snapshotBytes estimates the size of a replica's next snapshot.
func snapshotBytes(r *replica.Replica) int64 {
	s := r.Machine.Stats()
	return r.Machine.UsedBytes() + s.OutboxBytes + s.OutboxWindowBytes + r.Machine.HistoryBytes()
}

// Free deletes what this node's replicas can do without while its disk is low, until ctx ends. It begins early enough
// that additions need not stop for a snapshot. Otherwise a log or a snapshot that is no longer needed could keep them
// stopped for ever, because only additions would make the next snapshot due.
func (gd *Guard) Free(ctx context.Context) {
	wait.Every(ctx, freeEvery, func() {
		own := gd.Own()
		if own == nil || own.FreeBytes >= 2*Kept(*own) {
			return
		}
		for _, r := range gd.Shards.Core().Replicas() {
			next := snapshotBytes(r)
			r.Group.FreeDisk(next, gainMin(*own, next))
		}
		runtime.GC() // closes the spool's files that no block refers to
	})
}

// gainMin returns how much a snapshot of some size must free to be taken early.
func gainMin(d peers.DiskRoom, snapshotBytes int64) int64 {
	switch {
	case d.FreeBytes-snapshotBytes < keptFrom(erasures, d):
		return math.MaxInt64 // it would fail
	case d.FreeBytes < Kept(d)+resumeRoom:
		return groups.LogFileBytes // the log is deleted in whole files
	default:
		return max(snapshotBytes/2, groups.LogFileBytes)
	}
}
