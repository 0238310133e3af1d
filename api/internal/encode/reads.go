package encode

import (
	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/listing"
	"headcount/node"
)

// Segments are the counts of some segments.
type Segments []node.SegmentCount

// Append appends the counts as a JSON array.
func (s Segments) Append(dst []byte) []byte { return array(dst, s, Segment) }

// MarshalJSON implements [json.Marshaler].
func (s Segments) MarshalJSON() ([]byte, error) { return s.Append(nil), nil }

// Segment appends the count of one segment.
func Segment(dst []byte, s node.SegmentCount) []byte {
	dst = Text(append(dst, `{"title":`...), s.Title)
	return append(Number(dst, `,"usersCount":`, s.UsersCount), '}')
}

// Points appends a segment's counts over time.
func Points(dst, title []byte, points []node.Point) []byte {
	dst = Text(append(dst, `{"title":`...), string(title))
	dst = array(append(dst, `,"points":`...), points, func(dst []byte, p node.Point) []byte {
		dst = Number(Number(dst, `{"at":`, p.At), `,"usersCount":`, p.UsersCount)
		if p.CountedAt != 0 {
			dst = Number(dst, `,"countedAt":`, p.CountedAt)
		}
		return append(dst, '}')
	})
	return append(dst, '}')
}

// Audience appends the count of an audience, and its ranking unless that is nil.
func Audience(dst []byte, counted node.Audience, ranking Segments) []byte {
	dst = Number(dst, `{"usersCount":`, counted.UsersCount)
	if ranking != nil {
		dst = ranking.Append(append(dst, `,"segments":`...))
	}
	return append(array(append(dst, `,"emptySegments":`...), counted.Empty.Labels(), Text), '}')
}

// User appends a user with the memberships of the segments that have a prefix.
func User(dst, id []byte, memberships []fsm.Membership, prefix string) []byte {
	dst = Text(append(dst, `{"ID":`...), string(id))
	if len(memberships) > 0 && memberships[0].Segment == "" { // see [fsm.Machine.LookUp]
		dst, memberships = Number(dst, `,"suppressedUntil":`, memberships[0].Expiry), memberships[1:]
	}
	dst = append(dst, `,"segments":[`...)
	empty := len(dst)
	for _, m := range memberships {
		if !draft.Within(m.Segment, prefix) {
			continue
		}
		if len(dst) > empty {
			dst = append(dst, ',')
		}
		dst = Text(append(dst, `{"title":`...), m.Segment)
		dst = append(Number(dst, `,"expiredSegment":`, m.Expiry), '}')
	}
	return append(dst, "]}"...)
}

// Page appends a page of the list of segments, for a token with a prefix or none.
func Page(dst []byte, page listing.Page, prefix string) []byte {
	dst = Number(dst, `{"total":`, int64(page.Total))
	dst = Number(dst, `,"matches":`, int64(page.Matches))
	if prefix != "" {
		dst = Text(append(dst, `,"prefix":`...), prefix)
	}
	dst = Text(append(dst, `,"sort":`...), string(page.Order.Key))
	if page.Order.Descending {
		dst = append(dst, `,"order":"desc"`...)
	} else {
		dst = append(dst, `,"order":"asc"`...)
	}
	if page.Missing != "" {
		dst = Text(append(dst, `,"figuresMissing":`...), page.Missing)
	}
	if page.Detail != listing.Counts {
		dst = array(append(dst, `,"ticks":`...), page.Ticks, appendInt)
		if len(page.LateTicks) > 0 {
			dst = array(append(dst, `,"lateTicks":`...), page.LateTicks, appendInt)
		}
		dst = Number(dst, `,"expiringBy":`, page.ExpiringBy)
	}
	if page.Since != 0 {
		dst = Number(dst, `,"since":`, page.Since)
	}
	if page.SinceCountedAt != 0 {
		dst = Number(dst, `,"sinceCountedAt":`, page.SinceCountedAt)
	}
	dst = array(append(dst, `,"segments":`...), page.Rows, func(dst []byte, row listing.Row) []byte {
		dst = Text(append(dst, `{"title":`...), row.Title)
		dst = Number(dst, `,"usersCount":`, row.UsersCount)
		if page.Detail != listing.Counts {
			if dst = array(append(dst, `,"trend":`...), row.Trend, appendInt); len(page.Ticks) > 0 {
				dst = Number(dst, `,"change":`, row.Change)
			}
			dst = Number(dst, `,"expiring":`, row.Expiring)
		}
		return append(dst, '}')
	})
	return append(dst, '}')
}
