package status

import (
	"context"
	"fmt"
	"io"

	"headcount/client"
	"headcount/internal/metric"
)

// rowsGrowthMax is how many times the memory of 0.2.0 the same memberships may take in later releases, which keep a
// row per user. They come near it if each user is in one segment, and all segments are small enough for an index.
const rowsGrowthMax = 1.5

// versionWithoutRows is the protocol version of 0.2.0, the only release with a memory budget and without rows.
const versionWithoutRows = 4

func mayLackRows(n client.NodeStatus) bool { return n.Version == versionWithoutRows }

// writeUpgradeWarning warns if the node that answers is of 0.2.0, and its memberships may not fit its memory budget
// after an upgrade. That release cannot know it, so the program that is to replace it does.
func writeUpgradeWarning(ctx context.Context, out io.Writer, headcount *client.Client) {
	metrics, err := headcount.Metrics(ctx)
	if err != nil {
		fmt.Fprintf(out, "warning: cannot check whether the node has enough memory for an upgrade: %v\n", err)
		return
	}
	sums := metric.Sums(metrics)
	if version, told := sums["headcount_version"]; told && version != versionWithoutRows {
		return
	}
	used, budget := sums["headcount_shard_used_bytes"], sums["headcount_memory_budget_bytes"]
	if budget > 0 && used*rowsGrowthMax > budget {
		fmt.Fprintf(out, "warning: an upgrade may fill the memory of the node that answered, and the cluster would then refuse new memberships. "+
			"Its memberships take %.0f%% of its budget, and up to 50%% more in this release. Raise the memory limit until they take at most "+
			"two thirds, and check each node by its own URL\n",
			100*used/budget)
	}
}
