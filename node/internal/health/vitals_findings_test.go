package health

import (
	"slices"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/internal/metric"
	"headcount/node/internal/peers"
)

func TestWhichConditionsAreFindings(t *testing.T) {
	const gib = 1 << 30
	disk := func(free, size, snapshots float64) condition {
		return condition{
			disk: &peers.DiskUse{FreeBytes: int64(free * gib), SizeBytes: int64(size * gib)},
			room: &peers.DiskRoom{FreeBytes: int64(free * gib), SnapshotBytes: int64(snapshots * gib), Replicas: 1},
		}
	}
	memory := func(percent int64, full bool) condition {
		return condition{memory: peers.MemoryUse{MembershipsBytes: percent, BudgetBytes: 100}, memoryFull: full}
	}
	commits := func(slowPercent int) condition {
		var d metric.Durations
		for i := range 100 {
			if i < slowPercent {
				d.Observe(2 * time.Second)
			} else {
				d.Observe(200 * time.Millisecond)
			}
		}
		return condition{shards: []shardWrites{{}, {commits: d.Tally()}}}
	}
	queue := func(fraction float64) condition { return condition{shards: []shardWrites{{}, {queued: fraction}}} }

	for _, test := range []struct {
		name  string
		code  finding.Code
		steps []condition
		want  string // for each step, whether it has the finding
	}{
		{"a small disk", finding.DiskLow, []condition{disk(.16, 1, 0), disk(.14, 1, 0), disk(.18, 1, 0), disk(.2, 1, 0), disk(.16, 1, 0), disk(0, 1, 0)}, "-xx--x"},
		{"a large disk", finding.DiskLow, []condition{disk(5, 50, 0), disk(10, 1000, 0), disk(1.9, 1000, 0), disk(2.4, 1000, 0), disk(3, 1000, 0)}, "--xx-"},
		{"large snapshots", finding.DiskLow, []condition{disk(30, 1000, 10), disk(20, 1000, 10), disk(20, 100, 10)}, "-x-"},
		{"before additions are refused", finding.DiskLow, []condition{disk(3.2, 10, 2), disk(2.8, 10, 2)}, "-x"},
		{"memory", finding.MemoryLow, []condition{memory(84, false), memory(86, false), memory(81, false), memory(79, false), memory(84, false)}, "-xx--"},
		{"full memory", finding.MemoryLow, []condition{memory(99, false), memory(101, true), memory(83, false)}, "x-x"},
		{"no limit", finding.MemoryLow, []condition{{memory: peers.MemoryUse{MembershipsBytes: 100 * gib}}}, "-"},
		{"commits", finding.WritesSlow, []condition{commits(45), commits(55), commits(30), commits(20), commits(45)}, "-xx--"},
		{"commits end", finding.WritesSlow, []condition{commits(100), queue(0)}, "x-"},
		{"a queue", finding.WritesSlow, []condition{queue(.75), queue(.85), queue(.55), queue(.45), queue(.75)}, "-xx--"},
	} {
		var raised alarms
		got := ""
		for _, step := range test.steps {
			switch found := raised.update("n1", step); {
			case len(found) == 0:
				got += "-"
			case len(found) == 1 && found[0].Code == test.code && found[0].Node == "n1" && (step.shards == nil || slices.Equal(found[0].Shards, []int{1})):
				got += "x"
			default:
				t.Errorf("%s: %#v", test.name, found)
			}
		}
		if got != test.want {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
}
