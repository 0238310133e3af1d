package status

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"headcount/client"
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
	var used, budget float64
	for line := range strings.Lines(string(metrics)) {
		series, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, _, _ := strings.Cut(series, "{")
		value, _ := strconv.ParseFloat(text, 64) // 0 for a comment
		switch name {
		case "headcount_version":
			if value != versionWithoutRows {
				return
			}
		case "headcount_shard_used_bytes":
			used += value
		case "headcount_memory_budget_bytes":
			budget = value
		}
	}
	if budget > 0 && used*rowsGrowthMax > budget {
		fmt.Fprintf(out, "warning: an upgrade may fill the memory of the node that answered, and the cluster would then refuse new memberships. "+
			"They take %.0f%% of its budget, and up to 50%% more in this release. Raise the memory limit until they take at most "+
			"two thirds, and check each node by its own URL\n",
			100*used/budget)
	}
}
