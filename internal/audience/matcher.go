package audience

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

// None is the number of no operand.
const None = -1

// Matcher finds the operands that stand for a segment, among thousands. It numbers them by their position, and is immutable.
//
// If two operands share a segment, one has all segments of the other. So the operands of a segment are a chain: the narrowest,
// the category that encloses it, and so on.
type Matcher struct {
	Operands Operands // distinct

	segments   map[string]int // by title
	categories []int          // sorted by prefix, so each stands before those that it encloses
	enclosing  []int          // by operand: the narrowest other category that has all its segments
}

// NewMatcher returns the matcher of distinct operands.
func NewMatcher(operands Operands) *Matcher {
	m := &Matcher{Operands: operands, segments: make(map[string]int, len(operands)), enclosing: slices.Repeat([]int{None}, len(operands))}
	for i, o := range operands {
		if o.Kind == Category {
			m.categories = append(m.categories, i)
		}
	}
	slices.SortFunc(m.categories, func(a, b int) int { return strings.Compare(operands[a].Name, operands[b].Name) })
	for place := 1; place < len(m.categories); place++ {
		category := m.categories[place]
		m.enclosing[category] = m.widen(m.categories[place-1], operands[category].Name)
	}
	for i, o := range operands {
		if o.Kind == Segment {
			m.segments[o.Name], m.enclosing[i] = i, m.categoryOf(o.Name)
		}
	}
	return m
}

// widen returns the first of a category and of those around it whose prefix a text has.
func (m *Matcher) widen(category int, text string) int {
	for category != None && !strings.HasPrefix(text, m.Operands[category].Name) {
		category = m.enclosing[category]
	}
	return category
}

// categoryOf returns the narrowest category of a segment. That encloses the last one which does not sort after the title, or is it.
func (m *Matcher) categoryOf(title string) int {
	after := sort.Search(len(m.categories), func(place int) bool { return m.Operands[m.categories[place]].Name > title })
	if after == 0 {
		return None
	}
	category := m.widen(m.categories[after-1], title)
	if category == None || !mayBeInCategory(title) {
		return None
	}
	return category
}

// Narrowest returns the narrowest operand that stands for a segment, or [None].
func (m *Matcher) Narrowest(title string) int {
	if segment, named := m.segments[title]; named {
		return segment
	}
	return m.categoryOf(title)
}

// Enclosing returns the narrowest other operand that has all segments of an operand, or [None].
func (m *Matcher) Enclosing(operand int) int { return m.enclosing[operand] }

// Outwards yields an operand, unless it is [None], and all that enclose it.
func (m *Matcher) Outwards(operand int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for at := operand; at != None && yield(at); at = m.enclosing[at] {
		}
	}
}

// Matching yields all operands that stand for a segment.
func (m *Matcher) Matching(title string) iter.Seq[int] { return m.Outwards(m.Narrowest(title)) }

// Nested returns the operands that another encloses. Each stands before those that enclose it.
func (m *Matcher) Nested() (nested []int) {
	if len(m.categories) == 0 {
		return nil
	}
	for _, segment := range m.segments {
		nested = append(nested, segment)
	}
	for _, category := range slices.Backward(m.categories) {
		nested = append(nested, category)
	}
	return slices.DeleteFunc(nested, func(operand int) bool { return m.enclosing[operand] == None })
}
