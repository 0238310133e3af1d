// Package listing searches, sorts and pages the list of segments. It knows nothing of shards: a node feeds it rows.
package listing

const (
	// TrendTicks is how many of the last ticks a trend has at most.
	TrendTicks = 30
	// TrendRowsMax bounds the rows of a page with trends.
	TrendRowsMax = 1000
	// ExpiringWithin is how far [Row].Expiring looks ahead, in seconds.
	ExpiringWithin = 7 * 24 * 60 * 60
)

// Query asks for one page of the list of segments.
type Query struct {
	Prefix string // segments whose titles begin otherwise are not there, not even in the total
	Search string // a part of the title, in any case
	Order  Order
	Offset int
	Limit  int // >= 1
	Detail Detail

	// Since, unless it is 0, has the changes count from the last tick at or before that instant (Unix seconds). The list then
	// includes the segments that had members at that tick and have none now, and leaves out drafts. Detail must not be Counts.
	Since int64
}

// Detail says what the rows of a page have beside their titles.
type Detail int

const (
	Counts  Detail = iota // UsersCount
	Figures               // Change and Expiring too
	Trends                // Trend too
)

// Page answers a [Query].
type Page struct {
	Total, Matches int
	Order          Order  // of the rows: the one asked for, unless that takes figures which are missing
	Detail         Detail // of the rows: the one asked for, or Counts
	Missing        string // why the rows have less detail than was asked for
	Rows           []Row

	// In Unix seconds. A page of Counts has none of them.
	Ticks      []int64 // the ticks that the figures refer to, oldest first; none before the first tick
	LateTicks  []int64 // those of Ticks that were counted late
	ExpiringBy int64

	Since          int64 // the tick that [Query.Since] has chosen, or 0
	SinceCountedAt int64 // when that tick was counted, if it was late
}

// Row is one segment.
type Row struct {
	Title      string
	UsersCount int64
	Change     int64   // since the page's Since, or else the last of its ticks; 0 without any
	Expiring   int64   // how many of UsersCount end by the page's ExpiringBy
	Trend      []int64 // the counts at the page's ticks
}

// ChangeIsSinceLateTick reports whether the rows' changes refer to a tick that was counted late.
func (p Page) ChangeIsSinceLateTick() bool {
	if p.Since != 0 {
		return p.SinceCountedAt != 0
	}
	return len(p.LateTicks) > 0 && p.LateTicks[len(p.LateTicks)-1] == p.Ticks[len(p.Ticks)-1]
}
