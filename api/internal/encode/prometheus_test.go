package encode

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"headcount/node"
)

func TestPrometheusReadsAnyTitleAndCountBack(t *testing.T) {
	want := Segments{
		{Title: `a "b"`, UsersCount: 10_000_000_001},
		{Title: "line\nbreak", UsersCount: 1_000_000},
		{Title: `C:\new\`, UsersCount: 2},
		{Title: `é"} 7 # {`, UsersCount: 1},
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(want.AppendPrometheus(nil)))
	if err != nil {
		t.Fatal(err)
	}
	var got Segments
	for _, sample := range families["headcount_segment_users"].GetMetric() {
		got = append(got, node.SegmentCount{Title: sample.GetLabel()[0].GetValue(), UsersCount: int64(sample.GetGauge().GetValue())})
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func BenchmarkPrometheusCounts(b *testing.B) {
	var counts Segments
	for i := range 100_000 {
		counts = append(counts, node.SegmentCount{Title: fmt.Sprint("interest:topic-", i), UsersCount: int64(2_000_000 / (i + 1))})
	}
	for b.Loop() {
		counts.AppendPrometheus(nil)
	}
}
