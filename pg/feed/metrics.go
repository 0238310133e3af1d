package feed

import (
	"cmp"
	"io"

	"github.com/VictoriaMetrics/metrics"
)

// WriteMetrics writes the feed's metrics in the Prometheus text format.
func (f *Feed) WriteMetrics(w io.Writer) {
	facts := f.Facts()
	metrics.WriteGaugeUint64(w, "headcount_feed_watches", uint64(len(facts.Watches)))
	metrics.WriteCounterUint64(w, "headcount_feed_events_total", f.events.Load())
	if mt := f.maintainer.Load(); mt != nil && len(facts.Watches) > 0 {
		complete := cmp.Or(mt.expired.Load(), mt.unneeded.Load())
		metrics.WriteGaugeUint64(w, "headcount_feed_lag_seconds", uint64(max(facts.Now-complete, 0)))
	}
}

// count adds the events since the maintainer last looked. Their numbers have no holes, but a database may be set back.
func (mt *maintainer) count(head int64) {
	if mt.head >= 0 {
		mt.events.Add(uint64(max(head-mt.head, 0)))
	}
	mt.head = head
}
