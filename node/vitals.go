package node

import (
	"context"
	"fmt"
	"math"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"headcount/internal/finding"
	"headcount/internal/metric"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// Vitals are how hard a node works, and how much room it has left.
type Vitals = peers.Vitals

const (
	vitalsEvery = time.Second
	// vitalsFreshFor is how long vitals are shown when no others follow, as when the disk hangs.
	vitalsFreshFor = 5 * vitalsEvery
)

// vitals has the latest reading of [Node.watchVitals], so that neither a report nor a write waits for a measurement.
type vitals struct{ latest atomic.Pointer[reading] }

type reading struct {
	Vitals
	findings []finding.Finding
	at       time.Time
}

// current returns nil if there is no fresh reading.
func (v *vitals) current() *Vitals {
	if r := v.latest.Load(); r != nil && time.Since(r.at) < vitalsFreshFor {
		return &r.Vitals
	}
	return nil
}

// findings returns what follows from the latest reading.
func (v *vitals) findings() []finding.Finding {
	if r := v.latest.Load(); r != nil {
		return r.findings
	}
	return nil
}

// watchVitals reads counters that are kept anyway, until ctx ends.
func (n *Node) watchVitals(ctx context.Context) {
	var recent writeWindow
	var raised alarms
	wait.Every(ctx, vitalsEvery, func() {
		c := n.core.Load()
		if c == nil {
			return
		}
		if recent.add(c.sampleWrites(time.Now())); recent.length() == 0 {
			return
		}
		shards := recent.shards()
		v := Vitals{Memory: n.measureMemory(c), Disk: measureDisk(n.options.DataDir), Postgres: c.postgresLag()}
		v.WritesPerSecond, v.Commit = summarize(shards, recent.length())
		full := n.memory.full.Load() != nil
		found := raised.update(n.options.Self.ID, condition{
			memory: v.Memory, memoryFull: full, disk: v.Disk, snapshotBytes: c.snapshotBytes(), shards: shards,
		})
		n.vitals.latest.Store(&reading{v, found, time.Now()})
	})
}

// summarize returns the rate and the latency of all shards together.
func summarize(shards []shardWrites, over time.Duration) (perSecond float64, commit *peers.Latency) {
	var records int64
	var commits metric.Tally
	for _, s := range shards {
		records, commits = records+s.records, commits.Plus(s.commits)
	}
	rounded := func(x float64) float64 { return math.Round(100*x) / 100 }
	if commits.Count() > 0 {
		ms := func(q float64) float64 { return rounded(1000 * commits.Quantile(q).Seconds()) }
		commit = &peers.Latency{MedianMs: ms(0.5), P99Ms: ms(0.99)}
	}
	return rounded(float64(records) / over.Seconds()), commit
}

// measureMemory counts the memberships as [Node.whoIsFull] does.
func (n *Node) measureMemory(c *core) peers.MemoryUse {
	used, shards := c.usedBy(n.options.Self.ID, c.usedBytes())
	m := peers.MemoryUse{MembershipsBytes: used, LimitBytes: n.options.MemoryLimit}
	if m.LimitBytes > 0 {
		m.BudgetBytes = n.budgetFor(m.LimitBytes, shards)
	}
	var mapped, resident int64 // pages
	if text, err := os.ReadFile("/proc/self/statm"); err == nil {
		if _, err := fmt.Sscan(string(text), &mapped, &resident); err == nil {
			m.ProcessBytes = resident * int64(os.Getpagesize())
		}
	}
	return m
}

// measureDisk returns nil if the file system does not tell its size.
func measureDisk(dir string) *peers.DiskUse {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil || fs.Blocks == 0 {
		return nil
	}
	return &peers.DiskUse{FreeBytes: int64(fs.Bavail) * int64(fs.Bsize), SizeBytes: int64(fs.Blocks) * int64(fs.Bsize)}
}

// snapshotBytes estimates what one more snapshot of each replica takes of the disk.
func (c *core) snapshotBytes() (bytes int64) {
	for _, r := range c.replicas() {
		s := r.Machine.Stats()
		bytes += r.Machine.UsedBytes() + s.OutboxBytes + s.OutboxWindowBytes
	}
	return bytes
}

// postgresLag returns nil unless this node leads a shard that is copied.
func (c *core) postgresLag() (lag *peers.PostgresLag) {
	if c.document.Settings.OutboxBytesMax == 0 {
		return nil
	}
	for _, r := range c.replicas() {
		if copied := r.Report().Copied; copied != nil {
			if lag == nil {
				lag = new(peers.PostgresLag)
			}
			lag.Rows, lag.Seconds = lag.Rows+copied.OutboxRows, max(lag.Seconds, copied.OutboxOldestSeconds)
		}
	}
	return lag
}
