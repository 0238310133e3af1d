package read

import (
	"context"
	"fmt"
	"slices"

	"headcount/internal/errcode"
	"headcount/internal/listing"
	"headcount/internal/timeparse"
	"headcount/node/internal/fault"
)

// pageSince makes a page whose changes count from an earlier tick. Unlike other pages, it fails rather than do without the
// figures: the segments that have ended would be missing.
func (rd *Reader) pageSince(ctx context.Context, least floor, all []SegmentCount, q listing.Query) (listing.Page, error) {
	tick, err := rd.tickUpTo(ctx, least, q.Since)
	if err != nil {
		return listing.Page{}, err
	}
	earlier := make(map[string]int64, len(all))
	for cursor := (historyCursor{reader: rd, least: least, prefix: q.Prefix, ticks: []Point{tick}}); len(cursor.ticks) > 0; {
		part, err := cursor.next(ctx)
		if err != nil {
			return listing.Page{}, err
		}
		for _, rows := range part {
			for i, title := range rows.Titles {
				earlier[title] = rows.Counts[i]
			}
		}
	}
	all = slices.DeleteFunc(all, func(s SegmentCount) bool { return isDraft(s.Title) })
	page, err := rd.figuresPage(ctx, least, withEnded(all, earlier), earlier, q)
	page.Since, page.SinceCountedAt = tick.At, tick.CountedAt
	return page, err
}

// tickUpTo returns the last tick at or before an instant. If there is none, the counts of that time are not known: a later tick
// would give the change of a shorter period.
func (rd *Reader) tickUpTo(ctx context.Context, least floor, at int64) (Point, error) {
	ticks, err := outOfFlux(ctx, rd, func() ([]Point, error) { return rd.core().history(ctx, least, period{To: timeparse.Max}) })
	if err != nil {
		return Point{}, err
	}
	for _, tick := range slices.Backward(ticks) {
		if tick.At <= at {
			return tick, nil
		}
	}
	why := "it is empty until the first tick, which is daily by default"
	if len(ticks) > 0 {
		why = fmt.Sprintf("it begins at %s, so give that time or a later one", showTime(ticks[0].At))
	}
	return Point{}, &fault.Refused{Code: errcode.HistoryTooShort, Reason: fmt.Sprintf("the history does not reach back to %s: %s", showTime(at), why)}
}

// withEnded appends the segments that have only an earlier count.
func withEnded(all []SegmentCount, earlier map[string]int64) []SegmentCount {
	present := make(map[string]bool, len(all))
	for _, s := range all {
		present[s.Title] = true
	}
	for title := range earlier {
		if !present[title] {
			all = append(all, SegmentCount{Title: title})
		}
	}
	return all
}
