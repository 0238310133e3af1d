package listing

import (
	"cmp"
	"slices"
	"strings"
)

// Key is what rows are sorted by. Its value is its name in the HTTP API.
type Key string

const (
	ByUsers    Key = "users"
	ByTitle    Key = "title"
	ByChange   Key = "change"
	ByExpiring Key = "expiring"
	ByMatch    Key = "match" // by [Closeness], then the largest first
)

// IsFigure reports whether sorting by the key needs the change or the expiring count of every matching segment.
func (k Key) IsFigure() bool { return k == ByChange || k == ByExpiring }

// Order is a total order of rows: ties go by title, ascending in either direction.
type Order struct {
	Key        Key
	Descending bool
}

// Natural returns the default order for a key, which is descending if the key is a number. known reports whether the
// key is valid.
func Natural(key Key) (_ Order, known bool) {
	isNumber := key == ByUsers || key.IsFigure()
	return Order{key, isNumber}, isNumber || key == ByTitle || key == ByMatch
}

// candidate is a row that may be on the page.
type candidate struct {
	Row
	closeness Closeness
}

func (o Order) compare(a, b *candidate) (c int) {
	switch o.Key {
	case ByUsers:
		c = cmp.Compare(a.UsersCount, b.UsersCount)
	case ByTitle:
		c = strings.Compare(a.Title, b.Title)
	case ByChange:
		c = cmp.Compare(a.Change, b.Change)
	case ByExpiring:
		c = cmp.Compare(a.Expiring, b.Expiring)
	case ByMatch:
		c = cmp.Or(cmp.Compare(a.closeness, b.closeness), cmp.Compare(b.UsersCount, a.UsersCount))
	}
	switch {
	case c == 0:
		return strings.Compare(a.Title, b.Title)
	case o.Descending:
		return -c
	default:
		return c
	}
}

// Selection finds one page among rows that arrive in any order. It keeps at most twice as many rows as there are up to the
// end of the page.
type Selection struct {
	order       Order
	search      *Search
	offset, end int

	kept []candidate
	full bool // kept[end-1] is the last of the first rows so far
}

// NewSelection returns an empty selection of the query's page.
func NewSelection(q Query) *Selection {
	return &Selection{order: q.Order, search: NewSearch(q.Search), offset: q.Offset, end: q.Offset + q.Limit}
}

// Add offers a row that matches the query.
func (s *Selection) Add(row Row) {
	c := candidate{Row: row}
	if s.order.Key == ByMatch {
		c.closeness = s.search.Match(row.Title)
	}
	if s.full && s.order.compare(&c, &s.kept[s.end-1]) > 0 {
		return
	}
	if s.kept = append(s.kept, c); len(s.kept)/2 == s.end {
		s.sort()
		s.kept, s.full = s.kept[:s.end], true
	}
}

func (s *Selection) sort() {
	slices.SortFunc(s.kept, func(a, b candidate) int { return s.order.compare(&a, &b) })
}

// Rows returns the page.
func (s *Selection) Rows() []Row {
	s.sort()
	page := s.kept[min(s.offset, len(s.kept)):min(s.end, len(s.kept))]
	rows := make([]Row, len(page))
	for i, c := range page {
		rows[i] = c.Row
	}
	return rows
}

// Sorted returns rows in the query's order.
func Sorted(q Query, rows []Row) []Row {
	q.Offset, q.Limit = 0, max(1, len(rows))
	all := NewSelection(q)
	for _, row := range rows {
		all.Add(row)
	}
	return all.Rows()
}
