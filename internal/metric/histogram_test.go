package metric

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestBucketsAreCumulativeAndIncludeTheirBound(t *testing.T) {
	var sizes Sizes
	for _, size := range []int{0, 1, 2, 4, 5, 16384, 16385} {
		sizes.Observe(size)
	}
	got := written(t, func(ch chan<- prometheus.Metric) { sizes.Send(ch, histogram("batch", "Help.", "shard"), "1") })
	const want = `# HELP batch Help.
# TYPE batch histogram
batch_bucket{shard="1",le="1"} 2
batch_bucket{shard="1",le="4"} 4
batch_bucket{shard="1",le="16"} 5
batch_bucket{shard="1",le="64"} 5
batch_bucket{shard="1",le="256"} 5
batch_bucket{shard="1",le="1024"} 5
batch_bucket{shard="1",le="4096"} 5
batch_bucket{shard="1",le="16384"} 6
batch_bucket{shard="1",le="+Inf"} 7
batch_sum{shard="1"} 32781
batch_count{shard="1"} 7
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestDurationsAreWrittenInSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var durations Durations
		if !durations.IsEmpty() {
			t.Error("the zero value is not empty")
		}
		began := time.Now()
		time.Sleep(time.Minute)
		durations.Since(began)
		durations.Observe(500 * time.Microsecond)
		if durations.IsEmpty() {
			t.Error("empty after two observations")
		}
		got := written(t, func(ch chan<- prometheus.Metric) { durations.Send(ch, histogram("took", "Help.", "a"), "b") })
		for _, line := range []string{
			`took_bucket{a="b",le="0.0005"} 1`, `took_bucket{a="b",le="5"} 1`, `took_bucket{a="b",le="+Inf"} 2`, `took_sum{a="b"} 60.0005`,
		} {
			if !strings.Contains(got, line+"\n") {
				t.Errorf("no %s in\n%s", line, got)
			}
		}
	})
}
