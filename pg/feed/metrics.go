package feed

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/internal/metric"
)

// Collect sends the feed's metrics.
func (f *Feed) Collect(ch chan<- prometheus.Metric) {
	facts := f.Facts()
	metric.FeedWatches.Send(ch, float64(len(facts.Watches)))
	metric.FeedEvents.Send(ch, float64(f.events.Load()))
	if mt := f.maintainer.Load(); mt != nil && len(facts.Watches) > 0 {
		complete := cmp.Or(mt.expired.Load(), mt.unneeded.Load())
		metric.FeedLagSeconds.Send(ch, float64(max(facts.Now-complete, 0)))
	}
}

// count adds the events since the maintainer last looked. Their numbers have no holes, but a database may be set back.
func (mt *maintainer) count(head int64) {
	if mt.head >= 0 {
		mt.events.Add(uint64(max(head-mt.head, 0)))
	}
	mt.head = head
}
