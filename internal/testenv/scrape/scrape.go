// Package scrape shows tests the metrics of one part of a node.
package scrape

import (
	"strings"
	"testing"

	"headcount/internal/metric"
)

// Samples returns a collector's samples in Prometheus's text format, without HELP and TYPE.
func Samples(t testing.TB, c metric.Collector) string {
	t.Helper()
	var all, samples strings.Builder
	if err := metric.Write(&all, c); err != nil {
		t.Error(err)
	}
	for line := range strings.Lines(all.String()) {
		if !strings.HasPrefix(line, "#") {
			samples.WriteString(line)
		}
	}
	return samples.String()
}
