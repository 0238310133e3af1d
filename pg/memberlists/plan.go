package memberlists

import (
	"slices"
	"time"

	"headcount/internal/audience"
)

// plan says how to find the rows. No index has a segment's members by ID, because every new membership would pay for
// it. So a segment is either walked, by going through the primary key until the page is full, or it is read whole
// through the index of segments and sorted. PostgreSQL's statistics know only the largest segments, and not the one that
// was imported a minute ago, so the choice is made here.
type plan struct {
	walked, sorted []int         // operands that share no segment
	lookUp         bool          // these only cover the audience: each of their users is looked up in all segments
	cost           time.Duration // of a plan for all users
}

// Roughly what PostgreSQL takes for a row if the table is cached.
const (
	walkCost   = 60 * time.Nanosecond // to pass over it in the primary key
	sortCost   = 3 * time.Microsecond
	lookUpCost = 8 * time.Microsecond
)

// cover returns operands that have all users of the audience, and share no segment.
func (s *selection) cover() []int {
	return s.outermost(s.Expr.Cover(func(operand int) int64 { return s.sizes[operand] }))
}

// stored returns operands that have all segments of the expression, and share none.
func (s *selection) stored() (operands []int) {
	for i, o := range s.Expr.Operands {
		if o.Kind != audience.Sample {
			operands = append(operands, i)
		}
	}
	return s.outermost(operands)
}

// outermost leaves out the operands that another of them encloses.
func (s *selection) outermost(operands []int) []int {
	return slices.DeleteFunc(slices.Clone(operands), func(operand int) bool {
		for around := range s.named.Outwards(s.named.Enclosing(operand)) {
			if slices.Contains(operands, around) {
				return true
			}
		}
		return false
	})
}

func (s *selection) rowsOf(operands []int) (rows int64) {
	for _, operand := range operands {
		rows += s.sizes[operand]
	}
	return rows
}

// planAll returns the cheapest way to the last user. It walks nothing, since that reads the table in random order.
func (s *selection) planAll() plan {
	cover, stored := s.cover(), s.stored()
	whole := plan{sorted: stored, cost: time.Duration(s.rowsOf(stored)) * sortCost}
	if cost := time.Duration(s.rowsOf(cover)) * (sortCost + time.Duration(len(stored))*lookUpCost); cost < whole.cost {
		return plan{sorted: cover, lookUp: true, cost: cost}
	}
	return whole
}

// planPage returns the cheapest way to a page, if the audience is much of its cover and is spread evenly over the IDs.
func (s *selection) planPage() plan {
	cover := s.cover()
	p := plan{lookUp: !slices.Equal(cover, s.stored())}
	span := float64(s.Limit) / float64(s.rowsOf(cover)+1) // the page's fraction of the table
	for _, operand := range cover {
		size := float64(s.sizes[operand])
		if fraction := span + 1/(size+1); fraction < 1 && fraction*float64(s.Memberships)*float64(walkCost) < size*float64(sortCost) {
			p.walked = append(p.walked, operand)
		} else {
			p.sorted = append(p.sorted, operand)
		}
	}
	return p
}
