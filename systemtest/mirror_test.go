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
)

// startWithMirror starts three nodes that hold the only shard, and returns a fourth that holds nothing.
func startWithMirror(t testing.TB) (c *cluster, empty *node) {
	c = newCluster(t, 4, settings{shards: 1, bucketWidth: "1s", tickSchedule: "@every 1s", cluster: map[string]string{"mirror_age_max": "5s"}})
	c.startAll()
	if voters := waitPlaced(t, c.nodes, 1)[0].Voters; slices.Contains(voters, "n4") {
		t.Fatalf("the shard is on %v", voters)
	}
	return c, c.nodes[3]
}

func TestANodeThatHoldsNothing(t *testing.T) {
	parallelLight(t)
	c, empty := startWithMirror(t)
	want := startLoad(t, []string{empty.base}, loadOptions{writers: 4, writes: 2000, perSecond: 500, bucketSeconds: 1, seed: 1}).finish().model
	verify(t, c.nodes, want, 1, "")
	now := time.Now().Unix() - 2
	if got, held := pastAndFuture(t, empty, now), pastAndFuture(t, c.nodes[0], now); got != held {
		t.Errorf("it answers %s, a replica %s", got, held)
	}

	c.kill(c.nodes[:3]...)
	counts := func(what string, holds func(reply) bool) {
		eventually(t, 20*time.Second, what, func() error {
			got, err := send(t.Context(), request{method: http.MethodGet, url: empty.base + "/segments/count"})
			if err == nil && !holds(got) {
				err = errors.New(got.String())
			}
			return err
		})
	}
	counts("counts with their age", func(got reply) bool { return got.status == http.StatusOK && got.header.Get("Headcount-Age") != "" })
	counts("no counts", func(got reply) bool {
		return got.status == http.StatusServiceUnavailable && strings.Contains(got.String(), "mirror_age_max")
	})
	c.start(c.nodes[1])
	c.start(c.nodes[2])
	counts("fresh counts", func(got reply) bool { return got.status == http.StatusOK && got.header.Get("Headcount-Age") == "" })
}

// BenchmarkMirror measures, under 5,000 writes a second, how long a node that holds nothing takes to count a
// write after it was acknowledged, and to stop counting it after its bucket has ended.
func BenchmarkMirror(b *testing.B) {
	c, empty := startWithMirror(b)
	defer startLoad(b, bases(c.nodes), loadOptions{writers: 64, perSecond: 5000, steady: true, bucketSeconds: 1, seed: 1}).finish()
	until := func(title string, count int64, since time.Time) float64 {
		for ; time.Since(since) < time.Minute; time.Sleep(2 * time.Millisecond) {
			counts, err := getCounts(b.Context(), empty.base)
			i := slices.IndexFunc(counts, func(c segmentCount) bool { return c.Title == title })
			if err == nil && (i < 0 && count == 0 || i >= 0 && counts[i].UsersCount == count) {
				break
			}
		}
		return time.Since(since).Seconds() * 1000
	}
	var lags, ends []float64
	for i := int64(1); b.Loop(); i++ {
		time.Sleep(rand.N(100 * time.Millisecond))
		mustWrite(b, c.nodes[i%3], record{membership{fmt.Sprint("probe-", i), "probes"}, time.Now().Unix() + 3600})
		lags = append(lags, until("probes", i, time.Now()))
	}
	for range 10 {
		end := time.Now().Unix() + 2
		mustWrite(b, c.nodes[0], record{membership{"probe", "ending"}, end})
		until("ending", 1, time.Now())
		ends = append(ends, until("ending", 0, time.Unix(end, 0)))
	}
	slices.Sort(lags)
	b.ReportMetric(lags[len(lags)/2], "ms-behind-p50")
	b.ReportMetric(lags[len(lags)*99/100], "ms-behind-p99")
	b.ReportMetric(slices.Max(ends), "ms-after-bucket-max")
}
