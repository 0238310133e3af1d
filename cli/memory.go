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
	"headcount/node"
)

// limitMemory returns the memory that a node has, 0 if there is no limit. It tells the garbage collector what is
// left beside the memberships, which that does not see.
func limitMemory(c *config.Config) int64 {
	limit := cmp.Or(c.Write.MemoryBytesMax, cgroupLimit(os.DirFS("/")))
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		beside := limit - 2*node.MemoryBudget(limit, c.Cluster.Shards)
		debug.SetMemoryLimit(max(beside*3/4, limit/4, 64<<20))
	}
	return limit
}

// cgroupLimit returns the lowest limit of memory of this process's control group and those above it, in either
// version of them; 0 if there is none.
func cgroupLimit(root fs.FS) (lowest int64) {
	const none = 1 << 60                               // version 1 writes a number above this
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // other systems have none
	for line := range strings.Lines(string(groups)) {
		mount, file := "sys/fs/cgroup", "memory.max"
		group, found := strings.CutPrefix(line, "0::")
		if !found {
			mount, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
			_, group, found = strings.Cut(line, ":memory:")
		}
		for dir := path.Join(mount, strings.TrimSpace(group)); found && strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
			text, _ := fs.ReadFile(root, path.Join(dir, file)) // a container sees its own group at the top
			if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit < cmp.Or(lowest, none) {
				lowest = limit
			}
		}
	}
	return lowest
}
