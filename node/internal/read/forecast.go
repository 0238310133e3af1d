package read

import (
	"context"

	"headcount/cluster"
	"headcount/internal/audience"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// Point is what a segment counts at one instant.
type Point struct {
	At         int64 // Unix seconds
	UsersCount int64
	CountedAt  int64 // Unix seconds: when a tick that was late was counted, otherwise 0
}

// outlook asks what will be left at some instants, in Unix seconds, of what counts now.
type outlook struct {
	Title    []byte
	Now      int64
	Instants []int64
}

// countsAtOf is now and a later instant, in Unix seconds.
type countsAtOf [2]int64

func (countsAtOf) weight(s cluster.Settings) int64 { return weightOfAllTitles(s) }

var countsAtQuery = query[countsAtOf, []SegmentCount]{peers.KindCountsAt, peers.AttemptTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, nowAndThen countsAtOf) (all []SegmentCount, _ error) {
	r.Machine.CountsAt(nowAndThen[0], nowAndThen[1], func(title string, count int64) { all = append(all, SegmentCount{title, count}) })
	return all, nil
}}

var forecastQuery = query[outlook, []int64]{peers.KindForecast, peers.AttemptTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q outlook) ([]int64, error) {
	counts := make([]int64, len(q.Instants))
	r.Machine.Forecast(q.Now, q.Title, q.Instants, counts)
	return counts, nil
}}

// CountsAt adds up what will be left of every segment at an instant.
func (rd *Reader) CountsAt(r Freshness, at int64) (*CountsView, error) {
	return fresh(rd, r, func(c *core, least floor) (*CountsView, error) {
		v, sums := new(CountsView), make(map[string]int64)
		err := countsAtQuery.askAll(context.Background(), c, least, countsAtOf{rd.Clock.Now(), at}, func(all []SegmentCount) {
			for _, s := range all {
				sums[s.Title] += s.UsersCount
			}
		})
		if err != nil {
			return nil, err
		}
		return v, v.fill(largestFirst(sums))
	})
}

// Forecast adds up what will be left of one segment at each step.
func (rd *Reader) Forecast(r Freshness, title []byte, until, step int64) ([]Point, error) {
	return fresh(rd, r, func(c *core, least floor) ([]Point, error) {
		now := rd.Clock.Now()
		instants := []int64{now}
		for at := now; step <= until-at; {
			at += step
			instants = append(instants, at)
		}
		points := make([]Point, len(instants))
		return points, forecastQuery.askAll(context.Background(), c, least, outlook{title, now, instants}, func(counts []int64) {
			for i := range min(len(counts), len(points)) {
				points[i] = Point{At: instants[i], UsersCount: points[i].UsersCount + counts[i]}
			}
		}, audience.Titled(string(title)))
	})
}
