package cli

import (
	"runtime/debug"
	"testing"
	"testing/fstest"

	"headcount/node"
)

func TestCgroupLimit(t *testing.T) {
	for _, c := range []struct {
		groups string
		files  map[string]string
		want   int64
	}{
		{"0::/", map[string]string{"memory.max": "256"}, 256},
		{"0::/", map[string]string{"memory.max": "max"}, 0},
		{"0::/pod/container", map[string]string{"pod/memory.max": "100", "pod/container/memory.max": "200"}, 100},
		{"0::/", map[string]string{"memory.max": "max", "memory.high": "200"}, 200},
		{"0::/", map[string]string{"memory.max": "100", "memory.high": "200"}, 100},
		{"0::/slice/service", map[string]string{"slice/memory.high": "100", "slice/service/memory.max": "200"}, 100},
		{"4:memory:/docker/1\n0::/", map[string]string{"memory/memory.limit_in_bytes": "256"}, 256},
		{"4:memory:/", map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712"}, 0},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups + "\n")}}
		for name, text := range c.files {
			root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		limits := memoryLimits{hard: cgroupLimit(root, "memory.max"), high: cgroupLimit(root, "memory.high")}
		if got := limits.inForce(); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestTheHeapsLimitFollowsTheBudget(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	o := node.Options{Shards: 1}
	limitMemory(&o, 1<<30)
	first := debug.SetMemoryLimit(-1)
	o.Shards = 16
	o.MemoryBudgetChanged(o.MemoryBudget(o.MemoryLimit))
	if later := debug.SetMemoryLimit(-1); first != 192<<20 || later != 300<<20 {
		t.Errorf("%d MiB with one shard and %d with 16, want 192 and 300", first>>20, later>>20)
	}
}

func TestASettingAboveTheControlGroupsLimitIsAFinding(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		limits   memoryLimits
		want     int64
		findings int
	}{
		{memoryLimits{}, 0, 0},
		{memoryLimits{configured: gib}, gib, 0},
		{memoryLimits{hard: gib}, gib, 0},
		{memoryLimits{configured: gib, hard: gib}, gib, 0},
		{memoryLimits{configured: gib, hard: 8 * gib}, gib, 0},
		{memoryLimits{configured: 8 * gib, hard: gib}, gib, 1},
		{memoryLimits{configured: 8 * gib, high: gib}, 8 * gib, 1},
		{memoryLimits{configured: 8 * gib, high: gib, hard: 2 * gib}, 2 * gib, 1},
	} {
		if got, found := c.limits.inForce(), c.limits.findings("n1"); got != c.want || len(found) != c.findings {
			t.Errorf("%+v: %d, %q", c.limits, got, found)
		}
	}
}
