package systemtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// startWithMirror starts three nodes that hold the only shard, and returns a fourth that holds nothing.
func startWithMirror(t testing.TB) (c *harness.Cluster, empty *harness.Node) {
	c = harness.NewCluster(t, 4, harness.Settings{Shards: 1, BucketWidth: "1s", TickSchedule: "@every 1s", Cluster: map[string]string{"mirror_age_max": "5s"}})
	c.StartAll()
	if voters := harness.WaitPlaced(t, c.Nodes, 1)[0].Voters; slices.Contains(voters, "n4") {
		t.Fatalf("the shard is on %v", voters)
	}
	return c, c.Nodes[3]
}

func TestANodeThatHoldsNothing(t *testing.T) {
	harness.ParallelLight(t)
	c, empty := startWithMirror(t)
	want := workload.Start(t, []string{empty.Base}, workload.Options{Writers: 4, Writes: 2000, PerSecond: 500, BucketSeconds: 1, Seed: 1}).Finish().Model
	workload.Verify(t, c.Nodes, want, 1, "")
	now := time.Now().Unix() - 2
	if got, held := pastAndFuture(t, empty, now), pastAndFuture(t, c.Nodes[0], now); got != held {
		t.Errorf("it answers %s, a replica %s", got, held)
	}

	c.Kill(c.Nodes[:3]...)
	counts := func(what string, holds func(harness.Reply) bool) {
		harness.Eventually(t, 20*time.Second, what, func() error {
			got, err := harness.Send(t.Context(), harness.Request{Method: http.MethodGet, URL: empty.Base + "/segments/count"})
			if err == nil && !holds(got) {
				err = errors.New(got.String())
			}
			return err
		})
	}
	counts("counts with their age", func(got harness.Reply) bool {
		return got.Status == http.StatusOK && got.Header.Get("Headcount-Age") != ""
	})
	counts("no counts", func(got harness.Reply) bool {
		return got.Status == http.StatusServiceUnavailable && strings.Contains(got.String(), "mirror_age_max")
	})
	c.Start(c.Nodes[1])
	c.Start(c.Nodes[2])
	counts("fresh counts", func(got harness.Reply) bool {
		return got.Status == http.StatusOK && got.Header.Get("Headcount-Age") == ""
	})
}

// BenchmarkMirror measures, under 5,000 writes a second, how long a node that holds nothing takes to count a
// write after it was acknowledged, and to stop counting it after its bucket has ended.
func BenchmarkMirror(b *testing.B) {
	c, empty := startWithMirror(b)
	defer workload.Start(b, harness.Bases(c.Nodes), workload.Options{Writers: 64, PerSecond: 5000, Steady: true, BucketSeconds: 1, Seed: 1}).Finish()
	until := func(title string, count int64, since time.Time) float64 {
		for ; time.Since(since) < time.Minute; time.Sleep(2 * time.Millisecond) {
			counts, err := harness.GetCounts(b.Context(), empty.Base)
			i := slices.IndexFunc(counts, func(c harness.SegmentCount) bool { return c.Title == title })
			if err == nil && (i < 0 && count == 0 || i >= 0 && counts[i].UsersCount == count) {
				break
			}
		}
		return time.Since(since).Seconds() * 1000
	}
	var lags, ends []float64
	for i := int64(1); b.Loop(); i++ {
		time.Sleep(rand.N(100 * time.Millisecond))
		workload.MustWrite(b, c.Nodes[i%3], workload.NewRecord(fmt.Sprint("probe-", i), "probes", time.Now().Unix()+3600))
		lags = append(lags, until("probes", i, time.Now()))
	}
	for range 10 {
		end := time.Now().Unix() + 2
		workload.MustWrite(b, c.Nodes[0], workload.NewRecord("probe", "ending", end))
		until("ending", 1, time.Now())
		ends = append(ends, until("ending", 0, time.Unix(end, 0)))
	}
	slices.Sort(lags)
	b.ReportMetric(lags[len(lags)/2], "ms-behind-p50")
	b.ReportMetric(lags[len(lags)*99/100], "ms-behind-p99")
	b.ReportMetric(slices.Max(ends), "ms-after-bucket-max")
}
