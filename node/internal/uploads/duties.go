package uploads

import (
	"cmp"
	"context"
	"slices"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/errcode"
	"headcount/internal/upload"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/node/internal/shards"
	"headcount/node/internal/write"
)

const (
	lookEvery = time.Second

	// graceMax is how long a new leader waits for the renewals that an outage has held up, unless a lease is shorter.
	graceMax = 2 * time.Minute

	// Uploads wait while memory is short, and longer if the sweep may yet free an old list or a draft.
	shortMax = 10 * time.Second
	sweepMax = 2 * time.Minute

	// erasuresFree is how many erasures an upload that adds may remember while memory is full: about a megabyte.
	erasuresFree = 100_000
)

// ExpireLeases ends the uploads whose lease is over, until ctx ends. It is a duty of the cluster group's leader.
func (k *Keeper) ExpireLeases(ctx context.Context) {
	leading := time.Now()
	wait.Every(ctx, lookEvery, func() {
		for _, u := range k.Document.Applied().Uploads {
			grace := min(time.Duration(u.Lease)*time.Second, graceMax)
			if k.Clock.Now() > u.Renewed+u.Lease && time.Since(leading) > grace {
				err := k.End(ctx, u.ID)
				k.Logger.Warn("ending an upload whose lease is over", "upload", u.ID.String(), "err", err)
			}
		}
	})
}

// FreeMemory gives up one upload after the other while memory stays short. It is a duty of the cluster group's leader.
func (k *Keeper) FreeMemory(ctx context.Context) {
	var freed time.Time
	since, last := time.Now(), k.Document.Applied()
	wait.Every(ctx, lookEvery, func() {
		state := k.Document.Applied()
		if mayFree(last, state) {
			freed = time.Now()
		}
		last = state
		shortage, waited := k.Capacity.Shortage(), time.Since(since)
		if shortage == "" {
			since = time.Now()
			return
		}
		id, members := k.largest()
		isOverdue := waited > sweepMax || waited > shortMax && time.Since(freed) > sweepMax
		switch {
		case id == 0:
			since = time.Now()
		case isOverdue, members > 0 && k.Capacity.IsFull():
			k.giveUp(ctx, id, errcode.MemoryShort, shortage)
			since = time.Now()
		}
	})
}

// mayFree reports whether a list was replaced or given up between two documents.
func mayFree(before, after *cluster.State) bool {
	return !slices.Equal(before.Replaced, after.Replaced) ||
		slices.ContainsFunc(before.Uploads, func(u cluster.Upload) bool { return u.ID.Replaces() && u.Failure == "" && !after.NeedsUpload(u.ID) })
}

// largest returns the upload whose end frees the most memory, or 0, and the size of its drafts.
func (k *Keeper) largest() (id upload.ID, members int64) {
	costly := slices.DeleteFunc(slices.Clone(k.Document.Applied().Uploads), func(u cluster.Upload) bool {
		return u.Failure != "" || !u.ID.Replaces() && !k.remembersTooMuch(u.ID)
	})
	if len(costly) == 0 {
		return 0, 0
	}
	sizes := k.draftSizes()
	id = slices.MaxFunc(costly, func(a, b cluster.Upload) int { return cmp.Compare(sizes[a.ID], sizes[b.ID]) }).ID
	return id, sizes[id]
}

func (k *Keeper) remembersTooMuch(id upload.ID) bool {
	if !k.Capacity.IsFull() {
		return false
	}
	p, err := k.Reader.UploadProgress(id, "")
	return err == nil && p.Erasures > erasuresFree
}

func (k *Keeper) giveUp(ctx context.Context, id upload.ID, code errcode.Code, cause string) {
	change := cluster.UploadChange{ID: id, Failure: cause}
	if k.Topology.Peers.InForce(peers.Version070) {
		change.FailureCode = code
	}
	err := k.change(ctx, change)
	k.Logger.Warn("giving up an upload", "upload", id.String(), "cause", cause, "err", err)
}

// Tidy removes from a shard the uploads that have ended, and the drafts that are spent. It is a duty of the shard's leader.
func (k *Keeper) Tidy(ctx context.Context, r *replica.Replica) {
	var searched time.Time
	for ctx.Err() == nil {
		changed := k.Document.Changed()
		removed, err := k.removeEnded(ctx, r)
		if err == nil && (removed || time.Since(searched) >= lookEvery) {
			searched, err = time.Now(), k.emptySpent(ctx, r)
		}
		if err != nil {
			k.Logger.Debug("an upload is not removed yet", "shard", r.Shard, "err", err)
		}
		select {
		case <-changed:
		case <-time.After(lookEvery):
		case <-ctx.Done():
		}
	}
}

func (k *Keeper) removeEnded(ctx context.Context, r *replica.Replica) (removed bool, _ error) {
	over := slices.DeleteFunc(r.Machine.Uploads(), k.Document.Newest().NeedsUpload)
	if len(over) == 0 {
		return false, nil
	}
	if err := k.Topology.Sync(ctx); err != nil { // they may have begun only just now
		return false, err
	}
	for _, id := range slices.DeleteFunc(over, k.Document.Newest().NeedsUpload) {
		if err := k.write(ctx, r, fsm.Record{Op: fsm.OpEndUpload, Upload: uint64(id)}); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (k *Keeper) emptySpent(ctx context.Context, r *replica.Replica) error {
	for _, title := range r.Machine.SpentDrafts() {
		if err := k.write(ctx, r, fsm.Record{Op: fsm.OpEmpty, Segment: []byte(title)}); err != nil {
			return err
		}
	}
	return nil
}

// write applies a record to one shard.
func (k *Keeper) write(ctx context.Context, r *replica.Replica, record fsm.Record) error {
	c := k.Shards.Await(ctx, func(c *shards.Core) bool { return int(r.Shard) < len(c.Shards) })
	if err := cmp.Or(ctx.Err(), k.Shards.Resyncing.Admit()); err != nil {
		return err
	}
	t, err := c.Shards[r.Shard].Add(write.Small, record, nil, false)
	if err != nil {
		return err
	}
	select {
	case <-t.Done():
		_, _, err = t.Wait()
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
