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
	"headcount/tools/status"
)

// Split splits shards until there are total, or one more than now if total is 0. It reports the progress, and returns the final
// number of shards.
func Split(ctx context.Context, headcount *client.Client, total int, progress io.Writer) (int, error) {
	cluster, err := headcount.Cluster(ctx)
	if err != nil {
		return 0, err
	}
	total = cmp.Or(total, len(cluster.Shards)+1)
	if err := headcount.Split(ctx, total); err != nil {
		return 0, err
	}
	for told := ""; ; time.Sleep(changeLookEvery) {
		if cluster, err = headcount.Cluster(ctx); err != nil {
			return 0, fmt.Errorf("the command has stopped waiting, but the splits go on, see headcount status: %w", err)
		}
		done := slices.DeleteFunc(cluster.Shards, func(s client.ShardStatus) bool { return s.New })
		if len(done) >= total {
			return len(done), nil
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
	for _, f := range cluster.Findings {
		if f.Code == string(finding.SplitBlocked) {
			reasons = append(reasons, f.Message+": "+f.Advice)
		}
	}
	return reasons
}
