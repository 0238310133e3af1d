package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/listing"
)

// BenchmarkListSegments measures lists of 100,000 segments while one writer renews memberships. Each of four shards has
// nearly all segments, and the node that is asked holds two of them. The history has only the ticks of a trend, because
// a list reads no others.
func BenchmarkListSegments(b *testing.B) {
	const segments, shards, usersEach = 100_000, 4, 10
	c := startForListing(b, 2, shards, 1, 60)
	n, now := c.nodes["n1"], time.Now()
	membership := func(i int) fsm.Record {
		return put(fmt.Sprint("u", i), fmt.Sprintf("Campaign-%d-visitors", i%segments), now.Add(time.Hour+rand.N(30*24*time.Hour)))
	}
	for first := 0; first < segments*usersEach; first += 4000 {
		records := make([]fsm.Record, 4000)
		for i := range records {
			records[i] = membership(first + i)
		}
		if _, err := n.WriteAll(records, make([]fsm.Status, len(records))); err != nil {
			b.Fatal(err)
		}
	}
	for i := range int64(listing.TrendTicks) {
		for shard := range shards {
			c.tick(shard, now.Unix()+1+i)
		}
	}
	order := func(key listing.Key) listing.Order {
		o, _ := listing.Natural(key)
		return o
	}
	for _, asked := range []struct {
		name string
		listing.Query
	}{
		{"completion", listing.Query{Search: "gn-47", Order: order(listing.ByMatch), Limit: 10}},
		{"users", listing.Query{Order: order(listing.ByUsers), Limit: 50, Detail: listing.Trends}},
		{"title, last page", listing.Query{Order: order(listing.ByTitle), Offset: segments - 50, Limit: 50, Detail: listing.Trends}},
		{"change", listing.Query{Order: order(listing.ByChange), Limit: 50, Detail: listing.Trends}},
		{"expiring", listing.Query{Order: order(listing.ByExpiring), Limit: 50, Detail: listing.Trends}},
		{"all", listing.Query{Order: order(listing.ByUsers), Limit: segments, Detail: listing.Figures}},
	} {
		b.Run(asked.name, func(b *testing.B) {
			ctx, stop := context.WithCancel(b.Context())
			var writer sync.WaitGroup
			var waits []time.Duration
			writer.Go(func() {
				for ok := true; ok; ok = ctx.Err() == nil {
					began := time.Now()
					if _, _, err := n.Write(membership(rand.IntN(segments * usersEach))); err != nil {
						b.Error(err)
					}
					waits = append(waits, time.Since(began))
				}
			})
			b.ReportAllocs()
			for b.Loop() {
				if page, err := n.ListSegments(ctx, Read{}, asked.Query); err != nil || page.Missing != "" || page.Total != segments {
					b.Errorf("%d segments, %q, %v", page.Total, page.Missing, err)
				}
			}
			stop()
			writer.Wait()
			b.ReportMetric(slices.Max(waits).Seconds()*1000, "ms/slowest-write")
		})
	}
}
