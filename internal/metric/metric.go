// Package metric defines a node's metrics, all in catalog.go, and writes them for Prometheus.
//
// Each part of a node counts in its own atomic variables, [Durations] and [Sizes]. The library's counters and histograms would
// not do, because the node's status and vitals read the same numbers. At a scrape, a part's Collect method sends a sample of
// each. So nothing is registered, several nodes can share a process, and a series ends with the replica or webhook that it
// describes.
package metric

import (
	"errors"
	"io"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
)

// Value defines a counter or a gauge.
type Value struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
}

// Histogram defines a metric whose samples are [Durations] or [Sizes].
type Histogram struct{ desc *prometheus.Desc }

func gauge(name, help string, labels ...string) Value {
	return Value{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue}
}

func counter(name, help string, labels ...string) Value {
	return Value{prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue}
}

func histogram(name, help string, labels ...string) Histogram {
	return Histogram{prometheus.NewDesc(name, help, labels, nil)}
}

// Send sends a sample to a scrape, with a value for each label of the metric.
func (v Value) Send(ch chan<- prometheus.Metric, value float64, labels ...string) {
	ch <- orInvalid(prometheus.NewConstMetric(v.desc, v.kind, value, labels...))
}

// orInvalid passes an error on to [Write], in the place of the sample.
func orInvalid(sample prometheus.Metric, err error) prometheus.Metric {
	if err != nil {
		return prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(err), err)
	}
	return sample
}

// Flag returns 1 for true, and 0 for false.
func Flag(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Collector sends samples to a scrape.
type Collector func(chan<- prometheus.Metric)

// Collect implements [prometheus.Collector].
func (c Collector) Collect(ch chan<- prometheus.Metric) { c(ch) }

// Describe implements [prometheus.Collector]. It announces nothing, because the registry would then refuse a metric with an
// optional label.
func (Collector) Describe(chan<- *prometheus.Desc) {}

// Write writes the collectors' samples in Prometheus's text format. It leaves out a sample that is invalid or repeated, writes
// all others, and returns an error that names it.
func Write(w io.Writer, collectors ...Collector) error {
	registry := prometheus.NewRegistry()
	for _, c := range collectors {
		registry.MustRegister(c) // only what a collector announces can be refused
	}
	families, leftOut := registry.Gather()
	for _, family := range families {
		if _, err := expfmt.MetricFamilyToText(w, family); err != nil {
			return errors.Join(leftOut, err)
		}
	}
	return leftOut
}
