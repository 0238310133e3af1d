package raftgroup

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/wait"
)

const (
	snapshotCheckEvery = time.Second
	snapshotRetryAfter = 10 * time.Second // a failure; each attempt may fill the disk
	trailingEntriesMin = 64
	trailingEntriesMax = 1 << 20

	// snapshotDelayMax is the share of the log that a snapshot may wait for beyond what is
	// due. A shard's log is the same on all nodes: without it they would all take theirs in
	// the same second, and with it hardly ever.
	snapshotDelayMax = 0.25

	// snapshotPutOff begins Raft's error while a change of the configuration is the last entry.
	snapshotPutOff = "cannot take snapshot now"

	// entryOverheadBytes is what an entry is charged beyond its data, so that many small ones
	// are cut off as well.
	entryOverheadBytes = 128
)

// TakeSnapshots takes a snapshot of a group when one is due, until ctx ends: one group after the
// other, so that they never all write at once. groups lists them, and is asked again each time.
func TakeSnapshots(ctx context.Context, groups func() []*Group) {
	for ctx.Err() == nil {
		for _, g := range groups() {
			if time.Now().Before(g.snapshotRetry) {
				continue
			}
			if (g.snapshotWanted.Swap(false) || g.OwesSnapshot() || g.SnapshotsForPurge() || g.snapshotDue(g.options.SnapshotBytes)) && ctx.Err() == nil {
				g.snapshot(ctx)
			}
		}
		wait.Pause(ctx, snapshotCheckEvery)
	}
}

// WantSnapshot has [TakeSnapshots] take one although none is due.
func (g *Group) WantSnapshot() { g.snapshotWanted.Store(true) }

// RequireSnapshot has [TakeSnapshots] try until there is one that has the entry at an index.
func (g *Group) RequireSnapshot(index uint64) { g.snapshotRequired.Store(index) }

// OwesSnapshot reports whether the snapshot that was last required is still missing.
func (g *Group) OwesSnapshot() bool { return g.snapshots.Covered() < g.snapshotRequired.Load() }

// snapshotDue reports whether the log has grown by so many bytes since the last snapshot,
// and by as many as that has: so however much a group holds, its snapshots write no more
// than its log does. It waits for up to snapshotDelayMax more, each time another share.
func (g *Group) snapshotDue(bytesMin int64) bool {
	_, log := g.applied.sinceSnapshot()
	if log.bytes < bytesMin {
		return false
	}
	list, err := g.snapshots.List() // newest first
	if err != nil {
		g.logger.Error("the size of the last snapshot is not known, and the next one is taken", "err", err)
	}
	due := bytesMin
	if len(list) > 0 {
		due = max(due, list[0].Size)
	}
	return float64(log.bytes) >= float64(due)*(1+g.snapshotDelay)
}

// snapshot takes a snapshot, or puts it off while one from the leader is installed. It does not wait
// for that, because the other groups' snapshots would wait too.
func (g *Group) snapshot(ctx context.Context) {
	if !g.transport.UnlessInstalling(func() { g.takeSnapshot(ctx) }) {
		g.WantSnapshot()
	}
}

// takeSnapshot takes a snapshot and cuts the log behind it, keeping about TrailingBytes.
func (g *Group) takeSnapshot(ctx context.Context) {
	applied, log := g.applied.sinceSnapshot()
	trailing := uint64(trailingEntriesMin)
	if log.bytes > 0 {
		trailing = uint64(min(max(g.options.TrailingBytes*log.entries/log.bytes, trailingEntriesMin), trailingEntriesMax))
	}
	began := time.Now()
	err := g.reloadConfig(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailing })
	if err == nil {
		err = await(ctx, g.raft.Snapshot())
	}
	switch {
	case err == nil:
		g.applied.cover(applied)
		g.snapshotDelay = drawSnapshotDelay()
		g.logger.Info("snapshot taken", "logBytes", log.bytes, "took", time.Since(began).Round(time.Millisecond))
	case errors.Is(err, raft.ErrNothingNewToSnapshot) || ctx.Err() != nil:
	case strings.HasPrefix(err.Error(), snapshotPutOff):
	default:
		// The log still has everything; it grows until one succeeds.
		g.logger.Error("snapshot failed", "err", err)
		g.snapshotRetry = time.Now().Add(snapshotRetryAfter)
	}
}

func drawSnapshotDelay() float64 { return snapshotDelayMax * rand.Float64() }

// Installing returns the index of the snapshot that this replica is receiving from a leader or
// restoring, or 0.
func (g *Group) Installing() (index uint64) { return g.transport.Installing() }

// LogBytesSinceSnapshot returns how much log no snapshot covers.
func (g *Group) LogBytesSinceSnapshot() int64 {
	_, log := g.applied.sinceSnapshot()
	return log.bytes
}

// logSize is an amount of log.
type logSize struct{ bytes, entries int64 }

// appliedLog is how much log the machine has applied since the group was opened, and how much of
// that a snapshot covers. A restart applies again what none covers, so it is right from then on
// as well.
type appliedLog struct {
	mu             sync.Mutex
	total, covered logSize
}

func (a *appliedLog) add(l *raft.Log) {
	a.mu.Lock()
	a.total.bytes += int64(len(l.Data) + entryOverheadBytes)
	a.total.entries++
	a.mu.Unlock()
}

// cover notes that a snapshot has what had been applied when total was this.
func (a *appliedLog) cover(total logSize) {
	a.mu.Lock()
	if total.entries > a.covered.entries {
		a.covered = total
	}
	a.mu.Unlock()
}

func (a *appliedLog) sinceSnapshot() (total, uncovered logSize) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.total, logSize{a.total.bytes - a.covered.bytes, a.total.entries - a.covered.entries}
}
