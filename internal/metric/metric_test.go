package metric

import (
	"runtime"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// written returns the text of a scrape that must have no error.
func written(t *testing.T, c Collector) string {
	t.Helper()
	var text strings.Builder
	if err := Write(&text, c); err != nil {
		t.Error(err)
	}
	return text.String()
}

func TestABadSampleCostsOnlyItself(t *testing.T) {
	lag := gauge("lag", "Help.", "name")
	for fault, bad := range map[string]Collector{
		"a duplicate":     func(ch chan<- prometheus.Metric) { lag.Send(ch, 1, "a") },
		"invalid UTF-8":   func(ch chan<- prometheus.Metric) { lag.Send(ch, 9, "\xff") },
		"a missing label": func(ch chan<- prometheus.Metric) { lag.Send(ch, 9) },
		"a bad histogram": func(ch chan<- prometheus.Metric) { new(Sizes).Send(ch, ShardBatchRecords, "\xff") },
	} {
		var got strings.Builder
		err := Write(&got, func(ch chan<- prometheus.Metric) {
			lag.Send(ch, 1, "a")
			bad(ch)
			lag.Send(ch, 2, "b\"\n\\")
		})
		const want = `# HELP lag Help.
# TYPE lag gauge
lag{name="a"} 1
lag{name="b\"\n\\"} 2
`
		if err == nil || got.String() != want {
			t.Errorf("with %s: the error is %v, and the text\n%s", fault, err, &got)
		}
	}
}

func TestACollectorThatPanicsCostsOnlyItsOwnSamples(t *testing.T) {
	var got strings.Builder
	err := Write(&got, func(chan<- prometheus.Metric) { panic("a bug") }, func(ch chan<- prometheus.Metric) { Ready.Send(ch, 1) })
	if err == nil || !strings.HasSuffix(got.String(), "\nheadcount_ready 1\n") {
		t.Errorf("the error is %v, and the text\n%s", err, &got)
	}
}

func TestOnlyAConsequenceHasTheLabelCause(t *testing.T) {
	got := written(t, func(ch chan<- prometheus.Metric) {
		Finding.Send(ch, 1, "a", "warning", "n1")
		Consequence.Send(ch, 1, "b", "warning", "", "a")
	})
	const want = `# TYPE headcount_finding gauge
headcount_finding{code="a",node_id="n1",severity="warning"} 1
headcount_finding{cause="a",code="b",node_id="",severity="warning"} 1
`
	if !strings.HasSuffix(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestTheProcessHasMetrics(t *testing.T) {
	want := []string{"go_goroutines gauge", "go_sched_latencies_seconds histogram", "go_gc_pauses_seconds histogram", "go_gc_cpu_seconds_total counter"}
	if runtime.GOOS == "linux" {
		want = append(want, "process_cpu_seconds_total counter", "process_resident_memory_bytes gauge", "process_resident_memory_anon_bytes gauge")
	}
	got := written(t, CollectProcess)
	for _, line := range want {
		if !strings.Contains(got, "# TYPE "+line+"\n") {
			t.Errorf("no %s in\n%s", line, got)
		}
	}
}
