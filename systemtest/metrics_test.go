package systemtest

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// Users' alerts and dashboards depend on the metrics. testdata/metrics.txt lists those that nodes of 0.7.0 have served, in the
// form of [metricShapes]. Its lines may not change.
func TestReleasedMetricsKeepTheirShape(t *testing.T) {
	harness.ParallelLight(t)
	certs := harness.MakeCerts(t)
	harness.Command(t, "cert", "node", "n1", "127.0.0.1", "--certs", certs, "--lifetime", "1h").Want(t, 0, "wrote") // so short that it is a finding
	n := harness.StartOneNode(t, harness.Settings{
		PostgresURL: postgres.NewDatabase(t),
		More: fmt.Sprintf("write: {memory_bytes_max: 1GiB}\nbackup: {to: %q}\nhttp: {tls: accept}\nsecurity: {certs: %q}\n", t.TempDir(), certs) +
			webhookTo(t, func(http.ResponseWriter, *http.Request) {}),
	})
	harness.WaitSaying(t, "watched\n", "watch", "sports", "--url", n.Base)
	harness.WaitSaying(t, "created", "put", "u1", "sports", "--url", n.Base)
	released := strings.Split(strings.TrimSpace(harness.ReadText(t, "testdata/metrics.txt")), "\n")
	harness.Eventually(t, harness.FindingWithin, "the released metrics", func() error {
		got, err := harness.Send(t.Context(), harness.Request{Method: http.MethodGet, URL: n.Base + "/metrics"})
		if err != nil {
			return err
		}
		shapes := metricShapes(t, got.Body)
		missing := slices.DeleteFunc(slices.Clone(released), func(shape string) bool { return shapes[shape] })
		if len(missing) > 0 {
			return fmt.Errorf("the node lacks:\n%s", strings.Join(missing, "\n"))
		}
		return nil
	})
}

// metricShapes describes each series by its name, its type, the sorted names of its labels, and the bounds of its buckets.
func metricShapes(t *testing.T, text []byte) map[string]bool {
	t.Helper()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	shapes := map[string]bool{}
	for name, family := range families {
		for _, series := range family.GetMetric() {
			words := []string{name, strings.ToLower(family.GetType().String())}
			for _, label := range series.GetLabel() {
				words = append(words, label.GetName())
			}
			slices.Sort(words[2:])
			for _, bucket := range series.GetHistogram().GetBucket() {
				words = append(words, fmt.Sprint(bucket.GetUpperBound()))
			}
			shapes[strings.Join(words, " ")] = true
		}
	}
	return shapes
}
