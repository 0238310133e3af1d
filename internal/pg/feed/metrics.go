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
	if k := f.keeper.Load(); k != nil && len(facts.Watches) > 0 {
		complete := cmp.Or(k.expired.Load(), k.unneeded.Load())
		metrics.WriteGaugeUint64(w, "headcount_feed_lag_seconds", uint64(max(facts.Now-complete, 0)))
	}
}

// count adds the events since the keeper last looked. Their numbers have no holes, but a database may be set back.
func (k *keeper) count(head int64) {
	if k.head >= 0 {
		k.events.Add(uint64(max(head-k.head, 0)))
	}
	k.head = head
}
