package metric

import (
	"slices"
	"strings"
	"testing"
)

func TestDescribeGroupsSamplesUnderHelpAndType(t *testing.T) {
	const samples = `headcount_ready{a="1"} 1
headcount_http_request_duration_seconds_bucket{le="+Inf"} 3
process_cpu_seconds_total 2
headcount_not_in_the_catalog 5
headcount_http_request_duration_seconds_sum 0.5
go_gc_pauses_seconds_bucket{le="1"} 6
headcount_ready{a="2"} 0
go_goroutines 7
headcount_http_request_duration_seconds_count 3
`
	help := func(name string) string { return "# HELP " + name + " " + descriptions()[name].help }
	want := `# HELP go_gc_pauses_seconds_bucket Of the Go runtime: gc pauses seconds bucket.
# TYPE go_gc_pauses_seconds_bucket untyped
go_gc_pauses_seconds_bucket{le="1"} 6
# HELP go_goroutines Of the Go runtime: goroutines.
# TYPE go_goroutines gauge
go_goroutines 7
` + help("headcount_http_request_duration_seconds") + `
# TYPE headcount_http_request_duration_seconds histogram
headcount_http_request_duration_seconds_bucket{le="+Inf"} 3
headcount_http_request_duration_seconds_sum 0.5
headcount_http_request_duration_seconds_count 3
headcount_not_in_the_catalog 5
` + help("headcount_ready") + `
# TYPE headcount_ready gauge
headcount_ready{a="1"} 1
headcount_ready{a="2"} 0
# HELP process_cpu_seconds_total Of the process: cpu seconds total.
# TYPE process_cpu_seconds_total counter
process_cpu_seconds_total 2
`
	var got strings.Builder
	if Describe(&got, samples); got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &got, want)
	}
}

func TestCatalogFollowsPrometheusConventions(t *testing.T) {
	for name, d := range descriptions() {
		if !slices.Contains([]string{"counter", "gauge", "histogram"}, d.kind) || !strings.HasSuffix(d.help, ".") {
			t.Errorf("%s has type %q and help %q", name, d.kind, d.help)
		}
		if (d.kind == "counter") != strings.HasSuffix(name, "_total") {
			t.Errorf("%s is a %s: the names of counters end in _total, and no others", name, d.kind)
		}
	}
	lines := 0
	for line := range strings.Lines(catalog) {
		if strings.TrimSpace(line) != "" {
			lines++
		}
	}
	if lines != len(descriptions()) {
		t.Errorf("%d lines describe %d metrics", lines, len(descriptions()))
	}
}
