package systemtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// TestOutboxFull: PostgreSQL is away until the outbox is full. Then writes are refused at
// once, with a word on when to come again, and not applied; reads go on; and when it is
// back, so are writes, and everything acknowledged is there, and nothing that was refused.
func TestOutboxFull(t *testing.T) {
	harness.ParallelHeavy(t)
	const (
		outboxBytesMax = 256 << 10
		entryCostMax   = 1 << 20 // of the last entry, which may pass the limit: what 256 KiB of log cost in memory
		fullFor        = 3 * time.Second
	)
	dir, port := filepath.Join(postgres.Dir(t), "postgres"), harness.FreePorts(t, 1)
	server := postgres.Start(t, dir, port)
	t.Cleanup(func() { server.Stop() }) // the last one started
	database := postgres.CreateDatabase(t, server.URL(), "systemtest")
	c := harness.StartCluster(t, harness.Settings{
		Shards: 1, PostgresURL: database,
		Postgres: map[string]string{"outbox_bytes_max": strconv.Itoa(outboxBytesMax)},
	})
	// Far more than fit into the outbox.
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Options{Writers: 16, Writes: 20_000, PerSecond: 5000, BucketSeconds: 60, Seed: uint64(time.Now().UnixNano())})
	load.Reach(load.Percent(10))
	server.Kill()

	acked := workload.Model{} // of the probes
	probes := 0
	refusedBy := func(n *harness.Node) error {
		probes++
		r := workload.NewRecord(fmt.Sprintf("probe-%d", probes), workload.Segments[0], time.Now().Add(time.Hour).Unix())
		got, err := harness.Send(context.Background(), workload.PostOf(n, r))
		switch {
		case err != nil:
			t.Fatalf("%s: %v", n.ID, err)
		case got.Status < 300:
			acked.Write(r)
			return errors.New("it takes writes")
		case got.Status != http.StatusServiceUnavailable || !strings.Contains(string(got.Body), "outbox-full"):
			t.Fatalf("%s: %v, want 503 outbox-full", n.ID, got)
		}
		if after, err := strconv.Atoi(got.Header.Get("Retry-After")); err != nil || after < 1 {
			t.Errorf("%s refuses with Retry-After %q", n.ID, got.Header.Get("Retry-After"))
		}
		return nil
	}
	harness.Eventually(t, 30*time.Second, "the outbox being full", func() error { return refusedBy(c.Nodes[0]) })
	before := load.Acknowledged()
	harness.Eventually(t, 30*time.Second, "what was acknowledged just before being counted", func() error {
		last := before
		time.Sleep(time.Second)
		if before = load.Acknowledged(); before != last {
			return fmt.Errorf("%d more", before-last)
		}
		return nil
	})
	for until := time.Now().Add(fullFor); time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
		for _, n := range c.Nodes {
			if err := refusedBy(n); err != nil {
				t.Errorf("%s, with a full outbox: %v", n.ID, err)
			}
			view, err := harness.GetCluster(context.Background(), n.Base)
			if err != nil {
				t.Fatal(err)
			}
			if bytes := view.Shards[0].OutboxBytes; bytes > outboxBytesMax+entryCostMax {
				t.Errorf("%s has %d bytes in the outbox, and may have %d and an entry", n.ID, bytes, outboxBytesMax)
			}
			if got, err := harness.Send(context.Background(), harness.Request{Method: http.MethodGet, URL: n.Base + "/segments/count?consistency=linearizable"}); err != nil || got.Status != http.StatusOK {
				t.Errorf("reading at %s: %v, %v", n.ID, got, err)
			}
		}
	}
	if after := load.Acknowledged(); after != before {
		t.Errorf("%d writes were acknowledged with a full outbox", after-before)
	}
	server = postgres.Start(t, dir, port)

	result := load.Finish()
	if result.Unknowns > 0 || result.Mismatches > 0 {
		t.Errorf("%d attempts of unknown outcome, %d odd statuses: %s", result.Unknowns, result.Mismatches, result.FirstOdd)
	}
	for key, expiry := range acked {
		result.Model.Write(workload.Record{Membership: key, Expiry: expiry})
	}
	workload.Verify(t, c.Nodes, result.Model, 60, database)
}
