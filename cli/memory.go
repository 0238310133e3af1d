package cli

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"headcount/config"
	"headcount/internal/finding"
	"headcount/node"
)

// memoryLimits are the limits that a node may have, in bytes. Zero is none.
type memoryLimits struct {
	configured int64 // write.memory_bytes_max
	hard       int64 // of the control group: above it, the kernel kills the process
	high       int64 // of the control group: above it, the kernel slows the process down until it misses its heartbeats
}

func readMemoryLimits(c *config.Config) memoryLimits {
	root := os.DirFS("/")
	return memoryLimits{c.Write.MemoryBytesMax, cgroupLimit(root, "memory.max"), cgroupLimit(root, "memory.high")}
}

// inForce returns the limit that a node plans with. The setting may override the high limit, but not the hard one: the node
// would be killed before it refused a write.
func (l memoryLimits) inForce() int64 { return lowerLimit(cmp.Or(l.configured, l.high), l.hard) }

func lowerLimit(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

func (l memoryLimits) findings(id string) []finding.Finding {
	allowed := lowerLimit(l.hard, l.high)
	if allowed == 0 || l.configured <= allowed {
		return nil
	}
	f := finding.New(finding.MemoryCapped, "write.memory_bytes_max is %d MiB, but its container or service allows only %d MiB; it plans with %d MiB",
		l.configured>>20, allowed>>20, l.inForce()>>20)
	return []finding.Finding{f.On(id)}
}

// limitMemory gives a node its limit, if it has one, and returns what is left beside the memberships, 0 for no limit.
// The garbage collector does not see the memberships, so it gets a limit of its own. That limit follows the number of
// shards: each has entries on the heap, and the collector never rests while those exceed its limit.
func limitMemory(o *node.Options, limit int64) (beside int64) {
	o.MemoryLimit = limit
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		o.MemoryBudgetChanged = func(budget int64) { debug.SetMemoryLimit(max((limit-withHeadroom(budget))*3/4, 64<<20)) }
		o.MemoryBudgetChanged(o.MemoryBudget(limit))
	}
	return limit - withHeadroom(o.MemoryBudget(limit))
}

// withHeadroom returns the memory of which a budget is two thirds.
func withHeadroom(budget int64) int64 { return (3*budget + 1) / 2 }

// cgroupLimit returns the lowest limit of one kind, memory.max or memory.high, of this process's control group and those
// above it; 0 if there is none. Version 1 of control groups has only the first, under another name.
func cgroupLimit(root fs.FS, kind string) (lowest int64) {
	const none = 1 << 60                               // version 1 writes a number above this
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // other systems have none
	for line := range strings.Lines(string(groups)) {
		mount, file := "sys/fs/cgroup", kind
		group, found := strings.CutPrefix(line, "0::")
		if !found && kind == "memory.max" {
			mount, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
			_, group, found = strings.Cut(line, ":memory:")
		}
		for dir := path.Join(mount, strings.TrimSpace(group)); found && strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
			text, _ := fs.ReadFile(root, path.Join(dir, file)) // a container sees its own group at the top
			limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
			if err == nil && limit > 0 && limit < none {
				lowest = lowerLimit(lowest, limit)
			}
		}
	}
	return lowest
}
