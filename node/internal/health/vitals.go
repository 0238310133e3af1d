package health

import (
	"context"
	"math"
	"time"

	"headcount/internal/finding"
	"headcount/internal/metric"
	"headcount/internal/resource"
	"headcount/internal/wait"
	"headcount/node/internal/capacity"
	"headcount/node/internal/peers"
	"headcount/node/internal/shards"
)

const (
	vitalsEvery = capacity.MeasureEvery
	// vitalsFreshFor is how long vitals are shown when no others follow, as when the disk hangs.
	vitalsFreshFor = 5 * vitalsEvery
)

type reading struct {
	peers.Vitals
	findings []finding.Finding
	at       time.Time
}

// Vitals returns this node's latest vitals, or nil if there is no fresh reading.
func (mn *Monitor) Vitals() *peers.Vitals {
	if r := mn.latest.Load(); r != nil && time.Since(r.at) < vitalsFreshFor {
		return &r.Vitals
	}
	return nil
}

// vitalsFindings returns what follows from the latest reading.
func (mn *Monitor) vitalsFindings() []finding.Finding {
	if r := mn.latest.Load(); r != nil {
		return r.findings
	}
	return nil
}

// WatchVitals renews the vitals and their findings from counters that are kept anyway, until ctx ends.
func (mn *Monitor) WatchVitals(ctx context.Context) {
	var recent writeWindow
	var raised alarms
	wait.Every(ctx, vitalsEvery, func() {
		c := mn.Shards.Core()
		if c == nil {
			return
		}
		if recent.add(sampleWrites(c, time.Now())); recent.length() == 0 {
			return
		}
		shards := recent.shards()
		v := peers.Vitals{Memory: mn.measureMemory(c), Disk: MeasureDisk(mn.Dir.Path), Postgres: postgresLag(c)}
		v.WritesPerSecond, v.Commit = summarize(shards, recent.length())
		full := mn.Capacity.IsFull()
		found := raised.update(mn.Self, condition{
			memory: v.Memory, memoryFull: full, disk: v.Disk, room: mn.Disks.Own(), shards: shards,
		})
		mn.latest.Store(&reading{v, found, time.Now()})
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

// measureMemory adds the size of the process to that of the memberships.
func (mn *Monitor) measureMemory(c *shards.Core) peers.MemoryUse {
	m := mn.Capacity.Use(c)
	m.ProcessBytes = resource.ProcessMemory()
	return m
}

// MeasureDisk returns the size and the free space of a directory's file system, or nil if the file system does not tell its
// size.
func MeasureDisk(dir string) *peers.DiskUse {
	space, known := resource.Disk(dir)
	if !known {
		return nil
	}
	return &peers.DiskUse{FreeBytes: space.Free, SizeBytes: space.Size}
}

// postgresLag returns how far PostgreSQL is behind the shards that this node leads. It is nil unless this node leads a shard
// that is copied.
func postgresLag(c *shards.Core) (lag *peers.PostgresLag) {
	if c.Document.Settings.OutboxBytesMax == 0 {
		return nil
	}
	for _, r := range c.Replicas() {
		if copied := r.Report().Copied; copied != nil {
			if lag == nil {
				lag = new(peers.PostgresLag)
			}
			lag.Rows, lag.Seconds = lag.Rows+copied.OutboxRows, max(lag.Seconds, copied.OutboxOldestSeconds)
		}
	}
	return lag
}
