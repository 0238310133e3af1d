package drive

import (
	"context"
	"fmt"
	"time"

	"headcount/bench/local"
)

// Rest is what a cluster takes while no client asks anything.
type Rest struct {
	ProcessorMilliseconds float64 `json:"processorMillisecondsPerSecond"` // of all processes together
	NodeMebibytes         float64 `json:"mebibytesPerNode"`               // the mean
}

// MeasureRest leaves a cluster alone for twice as long as given, and measures the second half: in
// the first, leaders move and snapshots end.
func MeasureRest(ctx context.Context, cluster *Service, nodes int, long time.Duration) (Rest, error) {
	var used [2]time.Duration
	for half := range used {
		select {
		case <-time.After(long):
			used[half] = local.ProcessorTime(cluster.Pids)
		case <-ctx.Done():
			return Rest{}, fmt.Errorf("interrupted while idle: %w", ctx.Err())
		}
	}
	return Rest{
		ProcessorMilliseconds: float64((used[1] - used[0]).Milliseconds()) / long.Seconds(),
		NodeMebibytes:         float64(local.Memory(cluster.Pids[:nodes])) / float64(nodes<<20),
	}, nil
}
