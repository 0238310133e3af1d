package population

import (
	"slices"

	"headcount/internal/audience"
)

// Answers returns the right results of queries, for a population whose lifetimes count from the instant filled, in Unix
// seconds. Expiries are exact here, so an instant after the first expiry must be a multiple of the cluster's bucket width.
// It visits every user once, which takes some seconds at full size. Only a cluster knows who is in a sample, so here nobody is.
func (p *Population) Answers(filled int64, queries ...audience.Query) []audience.Result {
	counters := make([]*counter, len(queries))
	for i, q := range queries {
		counters[i] = p.newCounter(q, filled)
	}
	var memberships []Membership
	for user := range p.Users {
		memberships = p.AppendOf(memberships[:0], user)
		for _, c := range counters {
			c.add(memberships)
		}
	}
	results := make([]audience.Result, len(queries))
	for i, c := range counters {
		results[i] = c.result(p.Titles)
	}
	return results
}

// Sizes returns the number of users in each segment. Like [Population.Answers], it visits every user.
func (p *Population) Sizes() []int64 {
	sizes := make([]int64, len(p.Titles))
	var memberships []Membership
	for user := range p.Users {
		memberships = p.AppendOf(memberships[:0], user)
		for _, m := range memberships {
			sizes[m.Segment]++
		}
	}
	return sizes
}

// counter answers one query, user by user.
type counter struct {
	root    audience.Term
	elapsed int64   // a membership counts if its lifetime is longer
	places  [][]int // by segment: the operands that stand for it

	in    []bool // by operand: whether the present user is in it
	users int64
	sizes []int64 // by operand
	ranks []int64 // by segment; nil: not asked for
}

func (p *Population) newCounter(q audience.Query, filled int64) *counter {
	operands := q.Expr.Operands
	c := &counter{root: q.Expr.Root, elapsed: max(q.Now, q.At) - filled, in: make([]bool, len(operands)), sizes: make([]int64, len(operands))}
	c.places = make([][]int, len(p.Titles))
	for segment, title := range p.Titles {
		for place, o := range operands {
			if o.Matches(title) {
				c.places[segment] = append(c.places[segment], place)
			}
		}
	}
	if q.Rank {
		c.ranks = make([]int64, len(p.Titles))
	}
	return c
}

// add counts the user who has these memberships.
func (c *counter) add(memberships []Membership) {
	clear(c.in)
	for _, m := range memberships {
		for _, place := range c.places[m.Segment] {
			if m.Lifetime > c.elapsed {
				c.in[place] = true
				c.sizes[place]++
			}
		}
	}
	if !slices.Contains(c.in, true) || !c.holds(c.root) {
		return
	}
	c.users++
	for _, m := range memberships {
		if c.ranks != nil && m.Lifetime > c.elapsed {
			c.ranks[m.Segment]++
		}
	}
}

// holds reports whether the present user is in a term.
func (c *counter) holds(t audience.Term) bool {
	switch t.Op {
	case audience.Member:
		return c.in[t.Operand]
	case audience.Not:
		return !c.holds(t.Args[0])
	case audience.Or:
		return slices.ContainsFunc(t.Args, c.holds)
	default:
		return !slices.ContainsFunc(t.Args, func(arg audience.Term) bool { return !c.holds(arg) })
	}
}

func (c *counter) result(titles []string) audience.Result {
	r := audience.Result{Users: c.users, Sizes: c.sizes}
	if c.ranks != nil {
		r.Segments = map[string]int64{}
	}
	for segment, users := range c.ranks {
		if users > 0 {
			r.Segments[titles[segment]] = users
		}
	}
	return r
}
