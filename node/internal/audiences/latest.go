package audiences

import (
	"bytes"
	"context"
	"crypto/sha256"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/internal/metric"
	"headcount/internal/saved"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// latest is the result of a pass. It is immutable.
type latest struct {
	asOf         int64 // 0: there is none
	counts       saved.Counts
	sum          [sha256.Size]byte // of counts
	byExpression map[uint64]saved.Count
}

// with returns the result of a later pass. Counts that are empty have not changed.
func (l latest) with(asOf int64, counts saved.Counts) *latest {
	if l.asOf = asOf; len(counts) > 0 && !bytes.Equal(counts, l.counts) {
		l.counts, l.sum, l.byExpression = counts, sha256.Sum256(counts), counts.ByExpression()
	}
	return &l
}

// Count returns a saved audience's latest count, provided that the count was made for the audience's present expression.
func (sv *Service) Count(a *saved.Audience) (c saved.Count, counted bool) {
	l := sv.latest.Load()
	c, counted = l.byExpression[a.Defined]
	c.AsOf = l.asOf
	return c, counted
}

// Follow polls the leader of shard 0 for the latest counts of the saved audiences, until ctx ends.
func (sv *Service) Follow(ctx context.Context) {
	for ; ctx.Err() == nil && sv.Document.Until(ctx, sv.anySaved); wait.Pause(ctx, intervalMin) {
		if c := sv.Shards.Core(); c != nil {
			if leader, _ := c.Shards[0].Leader(); leader != "" && leader != sv.Self {
				sv.fetchLatest(ctx, leader)
			}
		}
	}
}

// fetchLatest leaves the counts as they are if it fails. Their age shows that.
func (sv *Service) fetchLatest(ctx context.Context, from string) {
	ctx, cancel := context.WithTimeout(ctx, peers.AttemptTimeout)
	defer cancel()
	had := sv.latest.Load()
	reply, err := sv.Peers.Call(ctx, from, peers.KindSavedCounts, had.sum[:])
	// A new leader may have older counts at first. The cluster's time may have been set back, too.
	if asOf, counts := saved.ReadNote(reply); err == nil && asOf > 0 && (asOf >= had.asOf || had.asOf > sv.Clock.Now()) {
		sv.latest.CompareAndSwap(had, had.with(asOf, counts))
	}
}

// tellLatest answers another node's request for the latest counts. It leaves them out if that node has sent their checksum.
func (sv *Service) tellLatest(_ context.Context, sum []byte) ([]byte, error) {
	l := sv.latest.Load()
	if bytes.Equal(sum, l.sum[:]) {
		return saved.Note(l.asOf, nil), nil
	}
	return saved.Note(l.asOf, l.counts), nil
}

// Collect sends the metrics of saved audiences.
func (sv *Service) Collect(ch chan<- prometheus.Metric) {
	metric.SavedAudiences.Send(ch, float64(len(sv.Document.Newest().Audiences)))
	metric.SavedAudiencesAsOfSeconds.Send(ch, float64(sv.latest.Load().asOf))
	metric.SavedAudiencesScanSeconds.Send(ch, time.Duration(sv.worked.Load()).Seconds())
}
