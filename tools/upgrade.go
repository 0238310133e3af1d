package tools

import (
	"fmt"
	"io"
	"strconv"
	"strings"
)

// rowsGrowthMax is how many times the memory of 9df4fd8 the same memberships may take in later releases, which keep a
// row per user. They come near it if each user is in one segment, and all segments are small enough for an index.
const rowsGrowthMax = 1.5

// writeUpgradeWarning warns if the metrics are those of a node of 9df4fd8 whose memberships may not fit its memory
// budget after an upgrade. That release cannot know it, so the program that is to replace it does.
func writeUpgradeWarning(out io.Writer, metrics string) {
	var used, budget float64
	for line := range strings.Lines(metrics) {
		series, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, _, _ := strings.Cut(series, "{")
		value, _ := strconv.ParseFloat(text, 64) // 0 for a comment
		switch name {
		case "headcount_audiences_in_progress": // came with the rows
			return
		case "headcount_shard_used_bytes":
			used += value
		case "headcount_memory_budget_bytes":
			budget = value
		}
	}
	if budget > 0 && used*rowsGrowthMax > budget {
		fmt.Fprintf(out, "warning: an upgrade may fill this node's memory, and the cluster would then refuse new memberships: they take %.0f%% of "+
			"its budget, and up to half as much again in this release. Raise the memory limit until they take at most two thirds, then upgrade\n",
			100*used/budget)
	}
}
