package client

import (
	"context"
	"io"
	"net/http"
	"strconv"
)

// SegmentsQuery selects and sorts the segments to list. The zero value lists the largest segments first.
type SegmentsQuery struct {
	Search     string // only titles that contain this text, ignoring case
	Sort       string // users, title, change, expiring, or match: the best matches of Search first
	Order      string // asc or desc. "": desc for numbers, otherwise asc
	Offset     int    // how many matches to skip
	Limit      int    // the most segments to list, up to 1,000 in a page; 0: 50 in a page, and all in a download
	CountsOnly bool   // omit Trend, Change and Expiring, for which the node must ask other nodes

	// Since, unless it is 0, has each Change count from the last tick at or before that instant, and adds the segments that had
	// members then and have none now. If the history does not reach back so far, the error is a [*Problem] whose code is
	// history-too-short.
	Since UnixSeconds
}

// SegmentPage is one page of the list of segments.
type SegmentPage struct {
	Total    int             `json:"total"`   // the number of segments that the token covers
	Matches  int             `json:"matches"` // the number of those segments that match the search
	Segments []ListedSegment `json:"segments"`

	Ticks          []UnixSeconds `json:"ticks"`               // the times of the points in each Trend, oldest first
	LateTicks      []UnixSeconds `json:"lateTicks,omitempty"` // those of Ticks that were counted late: see [Point]
	ExpiringBy     UnixSeconds   `json:"expiringBy"`          // a week from now
	FiguresMissing string        `json:"figuresMissing"`      // why there are only counts; the largest then come first unless Sort needs no figures

	Since          UnixSeconds `json:"since,omitempty"`          // the tick that [SegmentsQuery.Since] has chosen, otherwise 0
	SinceCountedAt UnixSeconds `json:"sinceCountedAt,omitempty"` // when that tick was counted, if it was late
}

// ListedSegment is a segment with its figures. A figure that is not known is nil.
type ListedSegment struct {
	SegmentCount
	Trend    []uint64 `json:"trend"`    // the count at each of [SegmentPage.Ticks]
	Change   *int64   `json:"change"`   // the change of the count since the last tick, or since [SegmentPage.Since]
	Expiring *uint64  `json:"expiring"` // the memberships that end by [SegmentPage.ExpiringBy]
}

// Segments searches, sorts and pages the segments. For counts alone, [Client.Counts] is cheaper.
func (c *Client) Segments(ctx context.Context, q SegmentsQuery, options ...ReadOption) (page SegmentPage, err error) {
	_, err = c.do(ctx, q.request("json", options), &page)
	return page, err
}

// DownloadSegments is like [Client.Segments], but streams CSV for spreadsheets, without the trends. The caller must close the
// file.
func (c *Client) DownloadSegments(ctx context.Context, q SegmentsQuery, options ...ReadOption) (file io.ReadCloser, err error) {
	_, err = c.do(ctx, q.request("csv", options), &file)
	return file, err
}

func (q SegmentsQuery) request(format string, options []ReadOption) request {
	r := request{doing: "list the segments", method: http.MethodGet, path: "/segments"}.with(options)
	r.query.Set("format", format)
	give(r.query, "search", q.Search)
	give(r.query, "sort", q.Sort)
	give(r.query, "order", q.Order)
	give(r.query, "offset", q.Offset)
	give(r.query, "limit", q.Limit)
	give(r.query, "since", q.Since)
	r.query.Set("figures", strconv.FormatBool(!q.CountsOnly))
	return r
}
