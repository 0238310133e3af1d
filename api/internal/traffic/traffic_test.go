package traffic

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyWhatHasHappenedIsListed(t *testing.T) {
	m := New([]string{`route="a"`, `route="b"`, `route="idle"`}, Gauges{Connections: func() float64 { return 7 }})
	m.Observe(0, 200, time.Millisecond)
	m.Observe(0, 200, time.Millisecond)
	m.Count(1, 418)
	var scrape strings.Builder
	m.Write(&scrape)
	for text, want := range map[string]bool{
		`headcount_http_requests_total{route="a",code="200"} 2`:      true,
		`headcount_http_requests_total{route="b",code="other"} 1`:    true,
		`headcount_http_request_duration_seconds_count{route="a"} 2`: true,
		`headcount_http_request_duration_seconds_count{route="b"}`:   false,
		`headcount_http_connections 7`:                               true,
		`idle`:                                                       false,
	} {
		if strings.Contains(scrape.String(), text) != want {
			t.Errorf("%s: want %v in\n%s", text, want, &scrape)
		}
	}
}
