package health

import (
	"fmt"
	"strings"
	"time"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/node/internal/diskroom"
	"headcount/node/internal/peers"
)

const (
	// A disk is low when both a small fraction of it is free and little in bytes: a large disk that other programs have
	// nearly filled may still hold all that the node needs. Two more snapshots must fit beside diskSpare.
	diskFreeFraction = 0.15
	diskSpare        = 2 << 30
	// A disk is also low, whatever its size, somewhat before it has no room for additions.
	diskWarningFactor = 1.25
	// diskFull has no room for the next segment of a log.
	diskFull = 16 << 20

	// commitSlow is a bound of the histogram. It is held against the median, since a busy machine that keeps up has
	// slow commits too.
	commitSlow = 250 * time.Millisecond
)

// Each finding begins at one level and ends at a lower one, so that a value near either does not make it flap.
var (
	diskLevels   = levels{raise: 1, clear: 0.8}    // the room that is wanted, over what is free
	memoryLevels = levels{raise: 0.85, clear: 0.8} // of the budget
	commitLevels = levels{raise: 0.5, clear: 0.25} // the fraction of the commits that are slow
	queueLevels  = levels{raise: 0.8, clear: 0.5}  // of write.queue_bytes_max; a few bulk requests at once take half
)

type levels struct{ raise, clear float64 }

// alarm is a comparison with hysteresis.
type alarm bool

func (a *alarm) update(value float64, l levels) bool {
	*a = value > l.raise || *a && value > l.clear
	return bool(*a)
}

// condition is what the findings of a node's vitals are judged by.
type condition struct {
	memory     peers.MemoryUse
	memoryFull bool // on any node
	disk       *peers.DiskUse
	room       *peers.DiskRoom // of the same disk
	shards     []shardWrites
}

// alarms are the alarms that the last condition has left raised.
type alarms struct {
	disk, memory    alarm
	commits, queues [cluster.ShardsMax]alarm
}

// update returns the findings of a node's next condition.
func (a *alarms) update(node string, c condition) (found []finding.Finding) {
	if d := c.disk; d != nil && c.room != nil {
		wanted := min(diskFreeFraction*float64(d.SizeBytes), float64(diskSpare+2*c.room.SnapshotBytes))
		wanted = max(wanted, diskWarningFactor*float64(diskroom.Kept(*c.room)))
		if a.disk.update(wanted/float64(max(d.FreeBytes, 1)), diskLevels) {
			f := finding.New(finding.DiskLow, "the node's disk has only %d MiB free, of %d MiB", d.FreeBytes>>20, d.SizeBytes>>20).On(node)
			if d.FreeBytes < diskFull {
				f.Message = fmt.Sprintf("the node's disk is full, with %d MiB free of %d MiB", d.FreeBytes>>20, d.SizeBytes>>20)
			}
			found = append(found, f)
		}
	}
	if m := c.memory; m.BudgetBytes > 0 {
		if fraction := float64(m.MembershipsBytes) / float64(m.BudgetBytes); a.memory.update(fraction, memoryLevels) && !c.memoryFull {
			found = append(found, finding.New(finding.MemoryLow, "memberships take %.0f%% of the %d MiB in the node's memory budget", 100*fraction, m.BudgetBytes>>20).On(node))
		}
	}
	if shards, why := a.slowShards(c.shards); shards != nil {
		found = append(found, finding.New(finding.WritesSlow, "writes are slow: %s", why).On(node).In(shards...))
	}
	return found
}

// slowShards returns the shards whose commits are slow or whose queue fills, and which of the two it is.
func (a *alarms) slowShards(shards []shardWrites) (slow []int, why string) {
	var committing, queueing bool
	for number, s := range shards {
		commits := a.commits[number].update(s.commits.FractionAbove(commitSlow), commitLevels)
		queue := a.queues[number].update(s.queued, queueLevels)
		if commits || queue {
			slow, committing, queueing = append(slow, number), committing || commits, queueing || queue
		}
	}
	var reasons []string
	if committing {
		reasons = append(reasons, fmt.Sprint("many of the node's commits take more than ", commitSlow))
	}
	if queueing {
		reasons = append(reasons, "the node's queue of waiting writes is filling (write.queue_bytes_max)")
	}
	return slow, strings.Join(reasons, " and ")
}
