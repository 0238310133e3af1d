package main

import (
	"bytes"
	"fmt"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"headcount/bench/internal/drive"
)

// metricSums reads a node's counters and gauges, and adds up the series of each name, whatever their labels.
func metricSums(node *drive.Connection) (map[string]float64, error) {
	if err := node.Get("/metrics"); err != nil {
		return nil, err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(node.Reply.Body()))
	if err != nil {
		return nil, fmt.Errorf("reading the metrics, which came with status %d: %w", node.Reply.StatusCode(), err)
	}
	sums := map[string]float64{}
	for name, family := range families {
		for _, series := range family.GetMetric() {
			sums[name] += series.GetCounter().GetValue() + series.GetGauge().GetValue() // it is only one of them
		}
	}
	return sums, nil
}
