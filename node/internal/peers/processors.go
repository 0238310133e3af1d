package peers

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"headcount/cluster"
)

// processorsOver is the shortest time over which the use of the processors is averaged.
const processorsOver = 5 * time.Second

// processorMeter measures how many of this node's processors are idle.
type processorMeter struct {
	mu   sync.Mutex
	last processorTimes
	idle float64
}

// processorTimes are running totals at an instant.
type processorTimes struct {
	at       time.Time
	used     time.Duration // by this process
	hostIdle time.Duration // of all processors of the machine; 0: not known
}

// Processors returns what a node, this one included, has said of its processors lately.
func (p *Peers) Processors(id string) cluster.Processors {
	if id == p.Self.ID {
		return p.processors.read()
	}
	if r, heard := p.Latest(id); heard {
		return r.Processors
	}
	return cluster.Processors{}
}

func (m *processorMeter) read() cluster.Processors {
	m.mu.Lock()
	defer m.mu.Unlock()
	usable := runtime.GOMAXPROCS(0) // follows the quota of a container
	if time.Since(m.last.at) >= processorsOver {
		now := readProcessorTimes()
		if !m.last.at.IsZero() {
			m.idle = now.idleSince(m.last, usable)
		}
		m.last = now
	}
	return cluster.Processors{Usable: usable, Idle: m.idle}
}

// idleSince returns how many of its processors the process has left unused, and other programs have not taken.
func (t processorTimes) idleSince(before processorTimes, usable int) float64 {
	passed := t.at.Sub(before.at).Seconds()
	idle := float64(usable) - (t.used-before.used).Seconds()/passed
	if t.hostIdle > 0 {
		idle = min(idle, (t.hostIdle-before.hostIdle).Seconds()/passed)
	}
	return max(idle, 0)
}

func readProcessorTimes() processorTimes {
	stat, _ := os.ReadFile("/proc/stat") // only Linux has it
	return processorTimes{time.Now(), ProcessorTime(), hostIdleIn(string(stat))}
}

// ProcessorTime returns what this process has used so far.
func ProcessorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// hostIdleIn reads the first line of /proc/stat, whose columns are user, nice, system, idle, iowait and more, in
// hundredths of a second. A processor that waits for a disk is free for other work.
func hostIdleIn(stat string) (idle time.Duration) {
	line, _, _ := strings.Cut(stat, "\n")
	if columns := strings.Fields(line); len(columns) > 5 {
		for _, column := range columns[4:6] {
			ticks, _ := strconv.ParseInt(column, 10, 64) // 0: not known
			idle += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return idle
}
