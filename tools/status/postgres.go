package status

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/tools/display"
)

// writePostgres writes a line about PostgreSQL and what waits for it, one about when it will have caught up, and one
// per shard that is held up.
func writePostgres(out io.Writer, status client.ClusterStatus) {
	var rows, bytes int64
	var oldestSeconds float64
	state := "receives writes"
	var waits strings.Builder
	told := failureInFindings(status)
	for _, shard := range status.Shards {
		rows += shard.OutboxRows
		bytes += shard.OutboxBytes
		oldestSeconds = max(oldestSeconds, shard.OutboxOldestSeconds)
		failure := shard.PostgresFailure
		if shard.Leader == "" && status.Postgres.Configured {
			failure = "it has no leader"
		}
		if failure != "" {
			state = "does NOT receive writes"
		}
		if reason := cmp.Or(failure, shard.PostgresWait); reason != "" && (failure == "" || failure != told) {
			fmt.Fprintf(&waits, "postgres: shard %d waits: %s\n", shard.Shard, reason)
		}
	}
	if !status.Postgres.Configured {
		state = "not configured"
	}
	fmt.Fprintf(out, "postgres: %s; waiting in the outbox: %s, %s, oldest %s; since it started, %s has copied %s and quarantined %d\n",
		state, display.Counted(rows, "row"), display.Counted(bytes, "byte"), seconds(oldestSeconds), status.AnsweredBy,
		display.Counted(status.Postgres.RowsFlushed, "row"), status.Postgres.Quarantined)
	writeCopy(out, status.Copy)
	fmt.Fprint(out, waits.String())
}

// failureInFindings returns the error that the finding postgres-failing quotes, if all failing shards have the same. Otherwise
// it returns "".
func failureInFindings(status client.ClusterStatus) (quoted string) {
	if !slices.ContainsFunc(status.Findings, func(f client.Finding) bool { return f.Code == string(finding.PostgresDown) }) {
		return ""
	}
	for _, shard := range status.Shards {
		quoted = cmp.Or(quoted, shard.PostgresFailure)
		if shard.PostgresFailure != "" && shard.PostgresFailure != quoted {
			return ""
		}
	}
	return quoted
}

func writeCopy(out io.Writer, c client.CopyStatus) {
	rates := fmt.Sprintf("%d rows/s are written, %d copied", c.WrittenPerSecond, c.CopiedPerSecond)
	switch c.State {
	case "current":
		fmt.Fprintln(out, "postgres: the copy keeps up")
	case "catching-up":
		fmt.Fprintf(out, "postgres: the copy will have caught up in about %s: %s\n", finding.Roughly(c.CatchUpSeconds), rates)
	case "falling-behind":
		fmt.Fprintf(out, "postgres: the copy is falling further behind: %s\n", rates)
	case "behind":
		fmt.Fprintln(out, "postgres: the copy is behind, and there is no estimate of when it will have caught up")
	}
	if advice := finding.StepAdvice(c.AvoidablePerSecond, c.WrittenPerSecond); advice != "" {
		fmt.Fprintln(out, "postgres:", advice)
	}
	if c.State != "current" && c.OutboxUsed > 0 {
		fmt.Fprintf(out, "postgres: the fullest outbox is %d%% full", int(100*c.OutboxUsed))
		if c.OutboxFullSeconds > 0 {
			fmt.Fprintf(out, ", and an outbox or the disks will be full in about %s", finding.Roughly(c.OutboxFullSeconds))
		}
		fmt.Fprintln(out)
	}
	if c.EqualAt != 0 {
		fmt.Fprintf(out, "postgres: the copy was last found equal to the cluster at %s\n", c.EqualAt.Time().UTC().Format(time.RFC3339))
	} else if c.CheckedAt != 0 {
		fmt.Fprintln(out, "postgres: no check has found the copy equal to the cluster")
	}
	if c.ExpiredRows > 0 && c.Rows > 0 {
		fmt.Fprintf(out, "postgres: at the last check, %d%% of %s had expired; postgres.retention says how long such rows stay\n",
			100*c.ExpiredRows/c.Rows, display.Counted(c.Rows, "row"))
	}
}
