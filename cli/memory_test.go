package cli

import (
	"math"
	"runtime/debug"
	"testing"
	"testing/fstest"

	"headcount/node"
)

func TestTheHeapsLimitFollowsTheBudgetAndTheControlGroup(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	limit := &fstest.MapFile{Data: []byte("1073741824\n")}
	o := node.Options{Shards: 1}
	m := limitMemory(&o, fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, "sys/fs/cgroup/memory.max": limit}, 0)
	want := func(when string, bytes int64) {
		t.Helper()
		if got := debug.SetMemoryLimit(-1); got != bytes {
			t.Errorf("%s: %d MiB, want %d", when, got>>20, bytes>>20)
		}
	}
	want("with one shard", 192<<20)
	o.Shards = 16
	o.MemoryBudgetChanged(o.MemoryBudget(o.MemoryLimit))
	want("with 16 shards", 300<<20)

	limit.Data = []byte("2147483648\n")
	m.read()
	want("with twice the memory", 384<<20)
	limit.Data = []byte("max\n")
	m.read()
	want("without a limit", math.MaxInt64)
}
