package encode

import (
	"bytes"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"headcount/internal/saved"
)

// gauge is a metric with one label. Its samples bypass the library's registry, whose sorting and checks would make a reply
// with 100,000 segments four times as slow. Titles and names are unique and valid UTF-8 already.
type gauge struct {
	name, label, help string
	samples           []*dto.Metric
}

func (g *gauge) add(label string, value int64) {
	g.samples = append(g.samples, &dto.Metric{
		Label: []*dto.LabelPair{{Name: &g.label, Value: &label}},
		Gauge: &dto.Gauge{Value: new(float64(value))},
	})
}

func appendGauges(dst []byte, gauges ...*gauge) []byte {
	text := bytes.NewBuffer(dst)
	for _, g := range gauges {
		family := &dto.MetricFamily{Name: &g.name, Help: &g.help, Type: dto.MetricType_GAUGE.Enum(), Metric: g.samples}
		_, _ = expfmt.MetricFamilyToText(text, family) // it fails only if there are no samples, and then writes nothing
	}
	return text.Bytes()
}

// AppendPrometheus appends the counts in Prometheus's text format.
func (s Segments) AppendPrometheus(dst []byte) []byte {
	users := &gauge{name: "headcount_segment_users", label: "segment", help: "Users in the segment. A segment without users has no sample."}
	for _, segment := range s {
		users.add(segment.Title, segment.UsersCount)
	}
	return appendGauges(dst, users)
}

// AudiencesPrometheus is [Audiences] in Prometheus's text format. An audience that has not been counted has no samples.
func AudiencesPrometheus(dst []byte, all []*saved.Audience, count func(*saved.Audience) (saved.Count, bool)) []byte {
	users := &gauge{name: "headcount_audience_users", label: "audience", help: "Users in the saved audience."}
	asOf := &gauge{name: "headcount_audience_as_of_seconds", label: "audience", help: "Unix time as of which that count is exact."}
	empty := &gauge{name: "headcount_audience_empty_segments", label: "audience", help: "Segments of its expression that had no users then."}
	for _, a := range all {
		if c, counted := count(a); counted {
			users.add(a.Name, c.Users)
			asOf.add(a.Name, c.AsOf)
			empty.add(a.Name, int64(len(c.Empty)))
		}
	}
	return appendGauges(dst, users, asOf, empty)
}
