package upkeep

import (
	"fmt"
	"testing"
	"time"

	"headcount/internal/testenv/pgtest"
)

// BenchmarkRetention times one pass over a table that has reached its size: memberships of 14 days, kept for 30 more, in
// 300 segments. The rows that have come due in the six hours since the last pass are scattered over all of it.
func BenchmarkRetention(b *testing.B) {
	const rows = 5_000_000
	url, cl, deleted := newCleaner(b, "")
	cl.Retention, cl.Pause = 30*24*time.Hour, 50*time.Millisecond
	for first := 0; first < rows; first += 100_000 {
		pgtest.Exec(b, url, fmt.Sprintf(`
			INSERT INTO users (id, segment, expired_segment)
			SELECT md5(i::text), 's' || i %% 300, now() + interval '14 days' - random() * interval '44 days 6 hours'
			FROM generate_series(%d, %d) i`, first, first+99_999))
	}
	pgtest.Exec(b, url, `VACUUM ANALYZE users`)
	b.ResetTimer()
	if err := cl.retain(b.Context()); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(*deleted), "rows")
	b.ReportMetric(float64(*deleted)/b.Elapsed().Seconds(), "rows/s")
}
