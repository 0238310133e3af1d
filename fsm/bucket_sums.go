package fsm

import (
	"iter"
	"slices"

	"headcount/fsm/internal/histogram"
	"headcount/fsm/internal/prefetch"
	"headcount/fsm/internal/table"
)

// bucketSums keeps, for each bucket, the sum of the digests of the memberships that
// end in it, whatever their segment: what a tick subtracts from the digest. It takes
// eight bytes for each bucket of a span in which anything ends.
type bucketSums struct {
	first     uint32 // the span that spans[0] is
	spans     []*sumSpan
	permanent uint64 // the sum of neverBucket, which the spans need not reach
}

type sumSpan [histogram.SpanBuckets]uint64

func (b *bucketSums) add(bucket uint32, sum uint64) {
	span := bucket / histogram.SpanBuckets
	switch {
	case bucket == neverBucket:
		b.permanent += sum
		return
	case len(b.spans) == 0:
		b.first = span
	case span < b.first:
		// Double the spans if possible, so that a run of ever earlier buckets costs no
		// copy of everything for each.
		more := max(b.first-span, min(b.first, uint32(len(b.spans))))
		b.spans = append(make([]*sumSpan, more, int(more)+len(b.spans)), b.spans...)
		b.first -= more
	}
	if missing := int(span-b.first) + 1 - len(b.spans); missing > 0 {
		b.spans = append(b.spans, make([]*sumSpan, missing)...)
	}
	s := b.spans[span-b.first]
	if s == nil {
		s = new(sumSpan)
		b.spans[span-b.first] = s
	}
	s[bucket%histogram.SpanBuckets] += sum
}

// drop forgets the buckets up to and including bucket, and returns their sum.
func (b *bucketSums) drop(bucket uint32) (sum uint64) {
	last := bucket / histogram.SpanBuckets
	for len(b.spans) > 0 && b.first <= last {
		end := uint32(histogram.SpanBuckets)
		if b.first == last {
			end = bucket%histogram.SpanBuckets + 1
		}
		if s := b.spans[0]; s != nil {
			for i := range s[:end] {
				sum += s[i]
				s[i] = 0
			}
		}
		if end < histogram.SpanBuckets {
			return sum
		}
		b.spans[0] = nil
		b.spans = b.spans[1:]
		b.first++
	}
	if len(b.spans) == 0 {
		b.spans = nil
	}
	return sum
}

// addDigest adds the digest of a membership to the sum of its bucket, unless the bucket is drained.
func (b *bucketSums) addDigest(seed uint64, x table.Membership, watermark uint32) {
	if x.Bucket > watermark {
		b.add(x.Bucket, membershipDigest(seed, x.Key, x.Bucket))
	}
}

// all returns the buckets whose sum is not 0, in order.
func (b *bucketSums) all() iter.Seq2[uint32, uint64] {
	return func(yield func(uint32, uint64) bool) {
		for i, s := range b.spans {
			for j := 0; s != nil && j < len(s); j++ {
				if s[j] != 0 && !yield((b.first+uint32(i))*histogram.SpanBuckets+uint32(j), s[j]) {
					return
				}
			}
		}
		if b.permanent != 0 {
			yield(neverBucket, b.permanent)
		}
	}
}

func (b *bucketSums) clone() bucketSums {
	c := bucketSums{b.first, slices.Clone(b.spans), b.permanent}
	for i, s := range c.spans {
		if s != nil {
			copied := *s
			c.spans[i] = &copied
		}
	}
	return c
}

// placeOf returns the sum of a bucket, nil if add has to make room for it.
func (b *bucketSums) placeOf(bucket uint32) *uint64 {
	if i := bucket/histogram.SpanBuckets - b.first; i < uint32(len(b.spans)) && b.spans[i] != nil {
		return &b.spans[i][bucket%histogram.SpanBuckets]
	}
	return nil
}

// prefetch begins to read what add will need.
func (b *bucketSums) prefetch(bucket uint32) {
	if place := b.placeOf(bucket); place != nil {
		prefetch.Of(place)
	}
}
