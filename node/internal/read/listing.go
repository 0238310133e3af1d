package read

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"headcount/internal/draft"
	"headcount/internal/listing"
	"headcount/node/internal/fault"
)

const (
	// listingsMax is how many lists a node makes at once. Each may hold a row for every segment.
	listingsMax = 4
	// listingTimeout bounds the wait for one of those places and the reading of the figures, together.
	listingTimeout = 10 * time.Second
)

// ListSegments asks each shard once for its ticks and once for the page. An order by a figure, or a page without
// trends, adds a request for every figuresTitlesMax matches.
func (rd *Reader) ListSegments(ctx context.Context, r Freshness, q listing.Query) (listing.Page, error) {
	least, err := rd.await(r)
	if err != nil {
		return listing.Page{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, listingTimeout)
	defer cancel()
	defer context.AfterFunc(rd.ctx, cancel)()
	if rd.Listings.Acquire(ctx, 1) != nil {
		return listing.Page{}, busyf("this node is busy with other lists of segments: try again, or ask another node")
	}
	defer rd.Listings.Release(1)
	all, err := steadily(rd, func() ([]SegmentCount, error) { return rd.core().unsortedCounts(least) })
	if err != nil {
		return listing.Page{}, err
	}
	if q.Detail == listing.Counts {
		return countsPage(all, q), nil
	}
	if q.Since != 0 {
		page, err := rd.pageSince(ctx, least, all, q)
		return page, inTime(err)
	}
	page, err := rd.figuresPage(ctx, least, all, nil, q)
	if err != nil {
		page = countsPage(all, q)
		page.Missing = inTime(err).Error()
	}
	return page, nil
}

// matches yields the rows that a query finds, and counts them and all others in the page.
func matches(all []SegmentCount, q listing.Query, page *listing.Page) iter.Seq[listing.Row] {
	return func(yield func(listing.Row) bool) {
		search := listing.NewSearch(q.Search)
		for _, s := range all {
			if !draft.Within(s.Title, q.Prefix) {
				continue
			}
			if page.Total++; search.Match(s.Title) == listing.NoMatch {
				continue
			}
			if page.Matches++; !yield(listing.Row{Title: s.Title, UsersCount: s.UsersCount}) {
				return
			}
		}
	}
}

func countsPage(all []SegmentCount, q listing.Query) listing.Page {
	if q.Order.Key.IsFigure() {
		q.Order, _ = listing.Natural(listing.ByUsers)
	}
	page, selection := listing.Page{Order: q.Order}, listing.NewSelection(q)
	for row := range matches(all, q, &page) {
		selection.Add(row)
	}
	page.Rows = selection.Rows()
	return page
}

// figuresPage takes the changes since the earlier counts, or since the last tick if those are nil.
func (rd *Reader) figuresPage(ctx context.Context, least floor, all []SegmentCount, earlier map[string]int64, q listing.Query) (page listing.Page, _ error) {
	reader, err := rd.newFiguresReader(ctx, least, earlier)
	if err != nil {
		return page, err
	}
	switch {
	case q.Detail == listing.Figures:
		page, err = reader.selectPage(ctx, all, q, needFigures)
	case q.Order.Key.IsFigure():
		page, err = reader.selectPage(ctx, all, q, needToSortBy[q.Order.Key])
	default:
		page = countsPage(all, q)
	}
	if err == nil && q.Detail == listing.Trends {
		err = reader.fill(ctx, page.Rows, needTrends)
		page.Rows = listing.Sorted(q, page.Rows) // by the numbers that they have now
	}
	if err == nil {
		page.LateTicks, err = reader.lateTicks(ctx)
	}
	page.Detail, page.Ticks, page.ExpiringBy = q.Detail, reader.ticks, reader.expiringBy()
	return page, err
}

// selectPage reads the figures of all matches, batch by batch, and keeps those of the page.
func (f *figuresReader) selectPage(ctx context.Context, all []SegmentCount, q listing.Query, needed need) (listing.Page, error) {
	page, selection := listing.Page{Order: q.Order}, listing.NewSelection(q)
	var batch []listing.Row
	flush := func() error {
		if err := f.fill(ctx, batch, needed); err != nil {
			return err
		}
		for _, row := range batch {
			selection.Add(row)
		}
		batch = batch[:0]
		return nil
	}
	for row := range matches(all, q, &page) {
		if batch = append(batch, row); len(batch) == figuresTitlesMax {
			if err := flush(); err != nil {
				return page, err
			}
		}
	}
	err := flush()
	page.Rows = selection.Rows()
	return page, err
}

// inTime turns the end of a context with the listingTimeout into a *Behind, and returns other errors as they are.
func inTime(err error) error {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return &fault.Behind{Reason: fmt.Sprintf("the shards did not answer within %v: ask again, and see /cluster", listingTimeout)}
	case errors.Is(err, context.Canceled):
		return &fault.Behind{Reason: "the read was given up, because its client has left or this node is stopping: ask another node"}
	}
	return err
}
