package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"headcount/bench/local"
)

// rest is what a cluster takes while no client asks anything.
type rest struct {
	ProcessorMilliseconds float64 `json:"processorMillisecondsPerSecond"` // of all processes together
	NodeMebibytes         float64 `json:"mebibytesPerNode"`               // the mean
}

// measureRest leaves a cluster alone for twice as long as given, and measures the second half: in
// the first, leaders move and snapshots end.
func measureRest(ctx context.Context, cluster *service, nodes int, long time.Duration) (rest, error) {
	var used [2]time.Duration
	for half := range used {
		select {
		case <-time.After(long):
			used[half] = local.ProcessorTime(cluster.pids)
		case <-ctx.Done():
			return rest{}, fmt.Errorf("interrupted while idle: %w", ctx.Err())
		}
	}
	return rest{
		ProcessorMilliseconds: float64((used[1] - used[0]).Milliseconds()) / long.Seconds(),
		NodeMebibytes:         float64(local.Memory(cluster.pids[:nodes])) / float64(nodes<<20),
	}, nil
}

// printRest writes the medians of the clusters that were measured idle, and their ratios.
func (r *loadReport) printRest(out io.Writer) {
	processor := func(f figures) float64 { return f.Idle.ProcessorMilliseconds }
	memory := func(f figures) float64 { return f.Idle.NodeMebibytes }
	rows := [][]string{{"idle", "CPU ms/s", "MiB/node"}}
	for _, m := range r.Results {
		if m.Runs[0].Idle != (rest{}) {
			rows = append(rows, []string{m.Name, hundredths(m.median(processor)), hundredths(m.median(memory))})
		}
	}
	if len(rows) > 2 {
		one, other := *r.Results.find(r.compared[0]), *r.Results.find(r.compared[1])
		rows = append(rows, []string{one.Name + " / " + other.Name, one.ratio(other, processor), one.ratio(other, memory)})
	}
	if len(rows) > 1 {
		printTable(out, rows)
	}
}
