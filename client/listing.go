package client

import (
	"context"
	"io"
	"net/http"
	"strconv"
)

// SegmentsQuery says which segments to list. The zero value is the largest first.
type SegmentsQuery struct {
	Search     string // only titles that contain it, in any case
	Sort       string // users, title, change, expiring, or match: the best matches of Search first
	Order      string // asc or desc. "": desc for numbers, otherwise asc
	Offset     int    // how many matches to skip
	Limit      int    // 0: 50 in a page, which has up to 1,000, and all in a download
	CountsOnly bool   // without the figures, for which other nodes are asked
}

// SegmentPage is a piece of the list of segments.
type SegmentPage struct {
	Total    int             `json:"total"`   // the segments that the token covers
	Matches  int             `json:"matches"` // those of them that match the search
	Segments []ListedSegment `json:"segments"`

	Ticks          []UnixSeconds `json:"ticks"`          // of the trends, oldest first
	ExpiringBy     UnixSeconds   `json:"expiringBy"`     // a week from now
	FiguresMissing string        `json:"figuresMissing"` // why there are only counts; the largest then come first unless Sort needs no figures
}

// ListedSegment is a segment with its figures. Those that are not known are nil.
type ListedSegment struct {
	SegmentCount
	Trend    []uint64 `json:"trend"`    // the count at each of [SegmentPage.Ticks]
	Change   *int64   `json:"change"`   // since the last tick
	Expiring *uint64  `json:"expiring"` // the memberships that end by [SegmentPage.ExpiringBy]
}

// Segments searches, sorts and pages the segments. For counts alone, [Client.Counts] is cheaper.
func (c *Client) Segments(ctx context.Context, q SegmentsQuery, options ...ReadOption) (page SegmentPage, err error) {
	_, err = c.do(ctx, q.request("json", options), &page)
	return page, err
}

// DownloadSegments is [Client.Segments] as CSV for spreadsheets, without the trends. The caller closes it.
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
	r.query.Set("figures", strconv.FormatBool(!q.CountsOnly))
	return r
}
