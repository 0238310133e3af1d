package systemtest

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/client"
	"headcount/systemtest/internal/harness"
)

// The ticks come once a second, so this takes seven minutes. Each node holds one shard, and asks the others for theirs.
func TestTheHistoryOfAllSegmentsStaysWithinTheReserve(t *testing.T) {
	harness.ParallelHeavy(t)
	const segments, usersEach, ticks, nodes, limit = 10_000, 10, 400, 4, 512 << 20
	c := harness.NewCluster(t, nodes, harness.Settings{
		Shards: nodes, TickSchedule: farTick(), Cluster: map[string]string{"replicas": "1"}, More: "write: {memory_bytes_max: 512MiB, timeout: 30s}\n",
	})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	n := c.Nodes[0]
	for user := range usersEach {
		l := lifetimes{}
		for i := range segments {
			l.add(fmt.Sprintf("intent:category-%04d", i), fmt.Sprint(i, "-", user), 30)
		}
		l.post(t, n)
	}
	headcount, err := client.New(client.Options{}, n.Base)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	harness.Command(t, "set", "tick.schedule", "@every 1s", "--url", n.Base).Want(t, 0, "")
	if err := harness.Poll(time.Hour, time.Second, func() error {
		history, err := headcount.History(t.Context(), "intent:category-0000")
		if err == nil && len(history.Points) < ticks {
			err = fmt.Errorf("the history has %d ticks", len(history.Points))
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	harness.Command(t, "set", "tick.schedule", farTick(), "--url", n.Base).Want(t, 0, "")

	view, err := harness.GetCluster(t.Context(), n.Base)
	elsewhere := slices.DeleteFunc(view.Shards, func(s harness.ShardView) bool { return slices.Contains(s.Voters, n.ID) })
	if err != nil || len(elsewhere) != nodes-1 {
		t.Fatalf("%d shards are on other nodes: %v", len(elsewhere), err)
	}

	for _, args := range []string{"segments --sort change", "segments --sort change --since 5m", "history --prefix intent:category-123", "history"} {
		began := time.Now()
		result := harness.Command(t, append(strings.Fields(args), "--url", n.Base)...)
		result.Want(t, 0, "")
		t.Logf("%s: %d lines in %v", args, strings.Count(result.Stdout, "\n"), time.Since(began).Round(time.Millisecond))
	}
	for _, readers := range []int{1, 4} {
		const resident, peak = "process_resident_memory_bytes", "process_resident_memory_peak_bytes"
		const processor = "process_cpu_seconds_total"
		var before, secondsBefore []int
		for _, n := range c.Nodes {
			before, secondsBefore = append(before, gaugeOf(t, n, resident)), append(secondsBefore, gaugeOf(t, n, processor))
		}
		began := time.Now()
		var reading sync.WaitGroup
		for range readers {
			reading.Go(func() {
				rows, bytes, err := countHistory(t.Context(), headcount, fmt.Sprintf(",%d,", usersEach))
				if err != nil || rows != segments*ticks {
					t.Errorf("%d right rows, %v", rows, err)
				}
				t.Logf("%d at once: %d rows, %d MB in %v", readers, rows, bytes/1e6, time.Since(began).Round(time.Millisecond))
			})
		}
		reading.Wait()
		for i, n := range c.Nodes {
			reserve, most := limit-gaugeOf(t, n, "headcount_memory_budget_bytes")*3/2, gaugeOf(t, n, peak)
			t.Logf("%s: %d s of a processor, %d MiB resident before, and at most %d MiB so far. The reserve is %d MiB",
				n.ID, gaugeOf(t, n, processor)-secondsBefore[i], before[i]>>20, most>>20, reserve>>20)
			if most-before[i] > reserve {
				t.Error("the node has grown by more than its reserve")
			}
		}
	}
}

// countHistory counts the rows that contain a text, and the bytes of all.
func countHistory(ctx context.Context, headcount *client.Client, text string) (rows, bytes int, _ error) {
	file, err := headcount.DownloadHistory(ctx, client.CSV)
	if err != nil {
		return 0, 0, err
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		if bytes += len(lines.Bytes()) + 1; strings.Contains(lines.Text(), text) {
			rows++
		}
	}
	return rows, bytes, lines.Err()
}
