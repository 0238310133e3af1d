package traffic

import (
	"strings"
	"testing"
	"time"

	"headcount/internal/testenv/scrape"
)

func TestOnlyWhatHasHappenedIsListed(t *testing.T) {
	m := New([]Route{{"GET", "a"}, {"GET", "b"}, {"GET", "idle"}})
	m.Observe(0, 200, time.Millisecond)
	m.Observe(0, 200, time.Millisecond)
	m.Count(1, 418)
	m.Throttled.Add(int64(1500 * time.Millisecond))
	samples := scrape.Samples(t, m.Collect)
	for text, want := range map[string]bool{
		`headcount_http_requests_total{code="200",method="GET",route="a"} 2`:      true,
		`headcount_http_requests_total{code="other",method="GET",route="b"} 1`:    true,
		`headcount_http_request_duration_seconds_count{method="GET",route="a"} 2`: true,
		`headcount_http_request_duration_seconds_count{method="GET",route="b"}`:   false,
		`headcount_http_throttled_seconds_total 1.5`:                              true,
		`idle`: false,
	} {
		if strings.Contains(samples, text) != want {
			t.Errorf("%s: want %v in\n%s", text, want, samples)
		}
	}
}
