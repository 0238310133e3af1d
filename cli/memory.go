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

// memoryLimits are the two limits that a node may have, in bytes. Zero is none.
type memoryLimits struct {
	configured int64 // write.memory_bytes_max
	cgroup     int64
}

func readMemoryLimits(c *config.Config) memoryLimits {
	return memoryLimits{c.Write.MemoryBytesMax, cgroupLimit(os.DirFS("/"))}
}

// inForce returns the lower limit. A node that planned for more than its control group allows would be killed
// before it refused a write.
func (l memoryLimits) inForce() int64 {
	return min(cmp.Or(l.configured, l.cgroup), cmp.Or(l.cgroup, l.configured))
}

func (l memoryLimits) findings(id string) []finding.Finding {
	if l.inForce() >= l.configured {
		return nil
	}
	f := finding.New(finding.MemoryCapped, "write.memory_bytes_max is %d MiB, but its container or service allows only %d MiB, which is in force", l.configured>>20, l.cgroup>>20)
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

// cgroupLimit returns the lowest limit of memory of this process's control group and those above it, in either
// version of them; 0 if there is none. memory.high counts as a limit: above it the kernel slows the process
// down until it misses its heartbeats.
func cgroupLimit(root fs.FS) (lowest int64) {
	const none = 1 << 60                               // version 1 writes a number above this
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // other systems have none
	for line := range strings.Lines(string(groups)) {
		mount, files := "sys/fs/cgroup", []string{"memory.max", "memory.high"}
		group, found := strings.CutPrefix(line, "0::")
		if !found {
			mount, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
			_, group, found = strings.Cut(line, ":memory:")
		}
		for dir := path.Join(mount, strings.TrimSpace(group)); found && strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
			for _, file := range files {
				text, _ := fs.ReadFile(root, path.Join(dir, file)) // a container sees its own group at the top
				if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit > 0 && limit < cmp.Or(lowest, none) {
					lowest = limit
				}
			}
		}
	}
	return lowest
}
