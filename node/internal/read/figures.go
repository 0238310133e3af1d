package read

import (
	"context"
	"fmt"
	"slices"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/listing"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// figuresTitlesMax bounds the titles of one request. They fit it even if JSON escapes every byte.
const figuresTitlesMax = 16_384

// figuresOf asks a shard about some segments. Instants are Unix seconds.
type figuresOf struct {
	Titles  []string
	Now, By int64 // By is 0 if Live and Expiring are not needed
	Ticks   []int64
}

// weight allows for the request too, which has the titles.
func (q figuresOf) weight(cluster.Settings) int64 { return 1 + int64(len(q.Titles))/8192 }

// figures is a shard's answer to a [figuresOf]. It has a number for each title in each of its lists.
type figures struct {
	Live, Expiring []int64
	AtTicks        [][]int64
}

var ticksQuery = query[struct{}, []int64]{peers.KindTicks, peers.AttemptTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, _ struct{}) ([]int64, error) {
	var ticks []int64
	for _, point := range r.Machine.History() {
		ticks = append(ticks, point.At)
	}
	return ticks, nil
}}

var figuresQuery = query[figuresOf, figures]{peers.KindFigures, 2 * peers.AttemptTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q figuresOf) (f figures, _ error) {
	if len(q.Titles) > figuresTitlesMax || len(q.Ticks) > listing.TrendTicks {
		return f, &fault.Invalid{Reason: fmt.Sprintf("the figures of %d segments at %d ticks are too many", len(q.Titles), len(q.Ticks))}
	}
	for _, at := range q.Ticks {
		counts, kept := r.Machine.CountsAtTick(at, q.Titles)
		if !kept {
			return f, &fault.Behind{Reason: fmt.Sprintf("a replica has not yet applied the tick at Unix time %d: ask again", at)}
		}
		f.AtTicks = append(f.AtTicks, counts)
	}
	if q.By != 0 {
		f.Live, f.Expiring = r.Machine.Expiring(q.Now, q.By, q.Titles)
	}
	return f, nil
}}

// figuresReader reads the figures of one page. They all refer to the same instants, however many requests that takes.
type figuresReader struct {
	reader *Reader
	least  floor
	now    int64
	ticks  []int64 // the last that all shards have, as in [Reader.History]

	earlier map[string]int64 // the counts that changes refer to; nil: those of the last tick
}

func (rd *Reader) newFiguresReader(ctx context.Context, least floor, earlier map[string]int64) (*figuresReader, error) {
	ticks, err := outOfFlux(ctx, rd, func() (common []int64, err error) {
		first := true
		err = ticksQuery.askAll(ctx, rd.core(), least, struct{}{}, func(kept []int64) {
			if first {
				common, first = kept, false
				return
			}
			common = slices.DeleteFunc(common, func(at int64) bool {
				_, found := slices.BinarySearch(kept, at)
				return !found
			})
		})
		return common, err
	})
	return &figuresReader{rd, least, rd.Clock.Now(), lastOf(ticks, listing.TrendTicks), earlier}, err
}

// lateTicks returns those of the reader's ticks that any shard has counted late.
func (f *figuresReader) lateTicks(ctx context.Context) ([]int64, error) {
	if len(f.ticks) == 0 {
		return nil, nil
	}
	return outOfFlux(ctx, f.reader, func() (late []int64, err error) {
		isLate := map[int64]bool{}
		err = historyQuery.askAll(ctx, f.reader.core(), f.least, period{From: f.ticks[0], To: f.ticks[len(f.ticks)-1]}, func(counts []fsm.HistoryCount) {
			for _, c := range counts {
				isLate[c.At] = isLate[c.At] || c.CountedAt != 0
			}
		})
		for _, at := range f.ticks {
			if isLate[at] {
				late = append(late, at)
			}
		}
		return late, err
	})
}

func lastOf(ticks []int64, count int) []int64 { return ticks[max(0, len(ticks)-count):] }

func (f *figuresReader) expiringBy() int64 { return f.now + listing.ExpiringWithin }

// need says which figures a read is for.
type need struct {
	ticks    int  // how many of the last; more than one gives a trend
	expiring bool // this renews the counts too, so that the numbers of a row fit together
}

var (
	needTrends  = need{listing.TrendTicks, true}
	needFigures = need{1, true}
	// needToSortBy has no more than the key: sorting reads every match.
	needToSortBy = map[listing.Key]need{listing.ByChange: {ticks: 1}, listing.ByExpiring: {expiring: true}}
)

// fill gives at most figuresTitlesMax rows their figures, with one request to each shard.
func (f *figuresReader) fill(ctx context.Context, rows []listing.Row, needed need) error {
	if err := ctx.Err(); err != nil || len(rows) == 0 {
		return err
	}
	q := figuresOf{Titles: make([]string, len(rows)), Now: f.now, Ticks: lastOf(f.ticks, needed.ticks)}
	for i, row := range rows {
		q.Titles[i] = row.Title
	}
	if needed.expiring {
		q.By = f.expiringBy()
	}
	sum, err := outOfFlux(ctx, f.reader, func() (figures, error) {
		sum := newFigures(q)
		return sum, figuresQuery.askAll(ctx, f.reader.core(), f.least, q, sum.add, audience.Segments(q.Titles...)...)
	})
	if err != nil {
		return err
	}
	for i := range rows {
		row := &rows[i]
		if needed.expiring {
			row.UsersCount, row.Expiring = sum.Live[i], sum.Expiring[i]
		}
		for _, counts := range sum.AtTicks {
			if row.Change = row.UsersCount - counts[i]; needed.ticks > 1 {
				row.Trend = append(row.Trend, counts[i])
			}
		}
		if f.earlier != nil {
			row.Change = row.UsersCount - f.earlier[row.Title]
		}
	}
	return nil
}

func newFigures(q figuresOf) figures {
	f := figures{Live: make([]int64, len(q.Titles)), Expiring: make([]int64, len(q.Titles))}
	for range q.Ticks {
		f.AtTicks = append(f.AtTicks, make([]int64, len(q.Titles)))
	}
	return f
}

func (sum figures) add(part figures) {
	addEach(sum.Live, part.Live)
	addEach(sum.Expiring, part.Expiring)
	for i := range min(len(sum.AtTicks), len(part.AtTicks)) {
		addEach(sum.AtTicks[i], part.AtTicks[i])
	}
}

func addEach(sums, parts []int64) {
	for i := range min(len(sums), len(parts)) {
		sums[i] += parts[i]
	}
}
