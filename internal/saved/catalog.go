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

// Within reports whether the audience's name and all of its segments lie within a prefix.
func (a *Audience) Within(prefix string) bool {
	return prefix == "" || draft.Within(a.Name, prefix) && a.Expr.Operands.Within(prefix)
}

// Catalog is all saved audiences, prepared to be evaluated together. It is immutable.
type Catalog struct {
	Revision  uint64      // of the document in which one of them last changed
	Audiences []*Audience // sorted by name

	Named *audience.Matcher // has the operands of all expressions
	Terms []audience.Term   // by audience, over those operands

	numbers   map[audience.Operand]int
	covered   [][]int  // by operand: the audiences that have it in their cover
	excluding []string // by operand: the first audience that excludes it
}

// NewCatalog takes definitions that are sorted by name. It panics on an expression that does not parse.
func NewCatalog(revision uint64, definitions []Definition) *Catalog {
	c := &Catalog{Revision: revision, numbers: map[audience.Operand]int{}}
	var operands audience.Operands
	for _, d := range definitions {
		e, err := audience.Parse(d.Q)
		if err != nil {
			panic(fmt.Sprintf("saved: the expression of audience %q: %v (was it saved by a newer version?)", d.Name, err))
		}
		for _, o := range e.Operands {
			if _, known := c.numbers[o]; !known {
				c.numbers[o], operands = len(operands), append(operands, o)
			}
		}
		c.Audiences, c.Terms = append(c.Audiences, &Audience{d, e}), append(c.Terms, c.renumber(e.Root, e.Operands))
	}
	c.Named, c.covered, c.excluding = audience.NewMatcher(operands), make([][]int, len(operands)), make([]string, len(operands))
	for i, a := range c.Audiences {
		for _, own := range a.Expr.Cover(func(int) int64 { return 1 }) {
			number := c.numbers[a.Expr.Operands[own]]
			c.covered[number] = append(c.covered[number], i)
		}
		for _, o := range a.Expr.Excluded() {
			c.excluding[c.numbers[o]] = cmp.Or(c.excluding[c.numbers[o]], a.Name)
		}
	}
	return c
}

// Excluding returns the name of an audience that excludes a segment, or "".
func (c *Catalog) Excluding(title string) (name string) {
	for number := range c.Named.Matching(title) {
		name = cmp.Or(name, c.excluding[number])
	}
	return name
}

// renumber turns a term over the operands of one expression into one over those of all.
func (c *Catalog) renumber(t audience.Term, operands audience.Operands) audience.Term {
	if t.Op == audience.Member {
		t.Operand = c.numbers[operands[t.Operand]]
	}
	t.Args = slices.Clone(t.Args)
	for i, arg := range t.Args {
		t.Args[i] = c.renumber(arg, operands)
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

// Of returns the audiences of a user who is in the segments with these titles, sorted by name. inSample says whether the user is
// in a sample. Of evaluates only the audiences whose cover (see [audience.Expr.Cover]) has one of the segments.
func (c *Catalog) Of(titles iter.Seq[string], inSample func(audience.Operand) bool) (found []*Audience) {
	in, candidates := make([]bool, len(c.Named.Operands)), make([]bool, len(c.Audiences))
	for title := range titles {
		for number := range c.Named.Matching(title) {
			if in[number] {
				break // and so are the categories around it
			}
			in[number] = true
			for _, i := range c.covered[number] {
				candidates[i] = true
			}
		}
	}
	isIn := func(number int) bool {
		o := &c.Named.Operands[number]
		return in[number] || o.Kind == audience.Sample && inSample(*o)
	}
	for i, is := range candidates {
		if is && c.Terms[i].Includes(isIn) {
			found = append(found, c.Audiences[i])
		}
	}
	return found
}
