package saved

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"headcount/internal/audience"
	"headcount/internal/draft"
)

// Audience is a definition with its parsed expression.
type Audience struct {
	Definition
	Expr audience.Expr
}

// Within reports whether the audience's name and all of its segment titles begin with a prefix.
func (a *Audience) Within(prefix string) bool {
	outside := func(name string) bool { return !draft.Within(name, prefix) }
	return prefix == "" || !outside(a.Name) && !slices.ContainsFunc(a.Expr.Titles, outside)
}

// Catalog is all saved audiences, prepared to be evaluated together. It is immutable.
type Catalog struct {
	Revision  uint64      // of the document in which one of them last changed
	Audiences []*Audience // sorted by name

	Titles []string        // of all expressions, each once
	Terms  []audience.Term // by audience, over Titles

	numbers map[string]int // of Titles
	covered [][]int        // by title: the audiences that have it in their cover

	excluding map[string]string // by title: the first audience that excludes it
}

// NewCatalog takes definitions that are sorted by name. It panics on an expression that does not parse.
func NewCatalog(revision uint64, definitions []Definition) *Catalog {
	c := &Catalog{Revision: revision, numbers: map[string]int{}, excluding: map[string]string{}}
	for i, d := range definitions {
		e, err := audience.Parse(d.Q)
		if err != nil {
			panic(fmt.Sprintf("saved: the expression of audience %q: %v (was it saved by a newer version?)", d.Name, err))
		}
		c.Audiences, c.Terms = append(c.Audiences, &Audience{d, e}), append(c.Terms, c.renumber(e.Root, e.Titles))
		for _, title := range e.Cover(func(string) int64 { return 1 }) {
			c.covered[c.numbers[title]] = append(c.covered[c.numbers[title]], i)
		}
		for _, title := range e.Excluded() {
			c.excluding[title] = cmp.Or(c.excluding[title], d.Name)
		}
	}
	return c
}

// Excluding returns the name of an audience that excludes a segment, or "".
func (c *Catalog) Excluding(title string) string { return c.excluding[title] }

// renumber returns a term over c.Titles, and adds the titles that are new.
func (c *Catalog) renumber(t audience.Term, titles []string) audience.Term {
	if t.Op == audience.Member {
		title := titles[t.Title]
		if _, known := c.numbers[title]; !known {
			c.numbers[title] = len(c.Titles)
			c.Titles, c.covered = append(c.Titles, title), append(c.covered, nil)
		}
		t.Title = c.numbers[title]
	}
	t.Args = slices.Clone(t.Args)
	for i, arg := range t.Args {
		t.Args[i] = c.renumber(arg, titles)
	}
	return t
}

// Find returns the audience of a name, or nil.
func (c *Catalog) Find(name string) *Audience {
	i, found := slices.BinarySearchFunc(c.Audiences, name, func(a *Audience, name string) int { return strings.Compare(a.Name, name) })
	if !found {
		return nil
	}
	return c.Audiences[i]
}

// Of returns the audiences of a user who is in the segments with these titles, sorted by name. It evaluates only the
// audiences whose cover (see [audience.Expr.Cover]) has one of the titles.
func (c *Catalog) Of(titles iter.Seq[string]) (found []*Audience) {
	in, candidates := make([]uint64, len(c.Titles)/64+1), make([]bool, len(c.Audiences))
	for title := range titles {
		if number, named := c.numbers[title]; named {
			in[number/64] |= 1 << (number % 64)
			for _, i := range c.covered[number] {
				candidates[i] = true
			}
		}
	}
	for i, is := range candidates {
		if is && c.Terms[i].Includes(func(number int) bool { return in[number/64]>>(number%64)&1 != 0 }) {
			found = append(found, c.Audiences[i])
		}
	}
	return found
}
