package cli

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"headcount/node"
)

// limitMemory gives a node its limit, if it has one. It returns what is left beside the memberships, 0 for no
// limit, and tells the garbage collector, which does not see them. It tells it again when shards come or go: each
// has entries on the heap, and the collector never rests while those exceed its limit.
func limitMemory(o *node.Options, configured int64) (beside int64) {
	limit := cmp.Or(configured, cgroupLimit(os.DirFS("/")))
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
