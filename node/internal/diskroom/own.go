package diskroom

import (
	"context"
	"runtime"
	"time"

	"headcount/internal/resource"
	"headcount/internal/wait"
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
	return r.Machine.UsedBytes() + s.OutboxBytes + s.OutboxWindowBytes
}

// Free deletes what this node's replicas can do without while its disk is low, until ctx ends. It begins early enough
// that additions need not stop for a snapshot. Otherwise a log or a snapshot that is no longer needed could keep them
// stopped for ever, because only additions would make the next snapshot due.
func (gd *Guard) Free(ctx context.Context) {
	wait.Every(ctx, freeEvery, func() {
		if own := gd.Own(); own == nil || own.FreeBytes >= 2*Kept(*own) {
			return
		}
		for _, r := range gd.Shards.Core().Replicas() {
			r.Group.FreeDisk(snapshotBytes(r))
		}
		runtime.GC() // closes the spool's files that no block refers to
	})
}
