package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"headcount/client"
	"headcount/cluster"
	"headcount/config"
	"headcount/internal/instant"
)

func setCommand() *cobra.Command {
	return ask("set [KEY] [VALUE]", "change a replicated setting on all nodes, or print them", client.Options{},
		func(ctx context.Context, headcount *client.Client, args []string) (any, error) {
			switch len(args) {
			case 1:
				return nil, wrongUsage("VALUE is missing: write it like headcount set cluster.segments_max 20000")
			case 2:
				return "set", headcount.Set(ctx, args[0], args[1])
			}
			status, err := headcount.Cluster(ctx)
			rows := []string{"KEY\tVALUE"}
			for _, key := range slices.Sorted(maps.Keys(status.Settings)) {
				rows = append(rows, key+"\t"+status.Settings[key])
			}
			return aligned(rows), err
		})
}

// fileSettings returns what is replicated of the file of a node that copies to PostgreSQL, or does not.
func fileSettings(c *config.Config, copies bool) cluster.Settings {
	s := cluster.Settings{
		SegmentsMax: uint64(c.Cluster.SegmentsMax), HistoryPoints: uint64(c.Cluster.HistoryPoints),
		PurgeWithinSeconds: int64(c.Cluster.PurgeWithin / time.Second),
		TickSchedule:       c.Tick.Schedule, TickTimeZone: c.Tick.TimeZone,
		Growth: cluster.Growth{
			Replicas: c.Cluster.Replicas, ReplaceAfterSeconds: int64(c.Cluster.ReplaceAfter / time.Second),
			SplitBytes: c.Cluster.SplitAt.Bytes, SplitRate: c.Cluster.SplitAt.Rate,
			SplitAuto: c.Cluster.SplitAt.Auto, SplitUnstated: c.Cluster.SplitAt.Unstated,
		},
	}
	if copies {
		s.OutboxBytesMax = uint64(c.Postgres.OutboxBytesMax)
		s.OutboxWindowBytesMax = uint64(c.Postgres.WindowBytesMax)
		s.OutboxWindowSeconds = uint64(c.Postgres.WindowMax / time.Second)
	}
	return s
}

func parseSetting(key, value string) (cluster.Settings, error) {
	c, err := config.DefaultWith(key, value)
	if err != nil {
		return cluster.Settings{}, err
	}
	return fileSettings(c, true), nil
}

// showSettings writes settings as the file has them.
func showSettings(s cluster.Settings) map[string]string {
	if s == (cluster.Settings{}) { // there is no cluster yet
		return nil
	}
	shown := map[string]string{
		"cluster.segments_max": fmt.Sprint(s.SegmentsMax), "cluster.history_points": fmt.Sprint(s.HistoryPoints),
		"cluster.purge_within": instant.FormatLength(s.PurgeWithin()),
		"tick.schedule":        s.TickSchedule, "tick.time_zone": s.TickTimeZone,
	}
	if s.Replicas > 0 {
		shown["cluster.replicas"] = fmt.Sprint(s.Replicas)
		shown["cluster.replace_after"] = instant.FormatLength(s.ReplaceAfterSeconds)
		shown["cluster.split_at"] = config.SplitAt{Bytes: s.SplitBytes, Rate: s.SplitRate, Auto: s.SplitAuto}.String()
	}
	if s.OutboxBytesMax > 0 {
		shown["postgres.outbox_bytes_max"] = config.FormatBytes(s.OutboxBytesMax)
		shown["postgres.window_bytes_max"] = config.FormatBytes(s.OutboxWindowBytesMax)
		shown["postgres.window_max"] = instant.FormatLength(int64(s.OutboxWindowSeconds))
	}
	return shown
}
