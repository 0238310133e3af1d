package resize

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/tools/display"
	"headcount/tools/status"
)

// Split splits shards until there are total, or one more than now if total is 0. It reports the progress, and returns the final
// number of shards as a text.
func Split(ctx context.Context, headcount *client.Client, total int, progress io.Writer) (string, error) {
	cluster, err := headcount.Cluster(ctx)
	if err != nil {
		return "", err
	}
	total = cmp.Or(total, len(cluster.Shards)+1)
	if err := headcount.Split(ctx, total); err != nil {
		return "", err
	}
	for told := ""; ; time.Sleep(changeLookEvery) {
		if cluster, err = headcount.Cluster(ctx); err != nil {
			return "", fmt.Errorf("the command has stopped waiting, but the splits go on, see headcount status: %w", err)
		}
		done := slices.DeleteFunc(cluster.Shards, func(s client.ShardStatus) bool { return s.New })
		if len(done) >= total {
			return display.Counted(len(done), "shard"), nil
		}
		count := fmt.Sprintf("%d of %d shards", len(done), total)
		line := strings.Join(slices.Concat([]string{count}, status.Changes(done), obstacles(cluster)), "; ")
		if line != told {
			fmt.Fprintln(progress, line)
			told = line
		}
	}
}

// obstacles returns the reasons why splits are held back.
func obstacles(cluster client.ClusterStatus) (reasons []string) {
	if cluster.Findings == nil { // the node is too old to tell these reasons from other problems of placement
		return cluster.Placement
	}
	for _, f := range cluster.Findings {
		if f.Code == string(finding.SplitBlocked) {
			reasons = append(reasons, f.Message+": "+f.Advice)
		}
	}
	return reasons
}
