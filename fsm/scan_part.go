package fsm

import (
	"context"
	"time"

	"headcount/fsm/internal/table"
)

const (
	// scanStepMembers is about how many memberships are read while the machine's lock is held, shared.
	scanStepMembers = 16 << 10
	// scanAhead is how many hints lie between the steps of prefetching.
	scanAhead = 8
)

// scanPart reads one view for a scan, a few leaves at a time. For the users of these leaves, it makes a bit set of each
// operand that the terms name, and evaluates the terms on the sets.
type scanPart struct {
	scan  *scan
	view  view
	hints []uint32 // that are still to be followed

	sieve  *table.Sieve // has a set for each operand
	sets   userSets
	nested []int // see [audience.Matcher.Nested]

	users, counts []int64 // what this part adds to the scan's users and counts
}

// run reads the view to its end or until ctx ends, and closes the view.
func (p *scanPart) run(ctx context.Context) error {
	s, began := p.scan, time.Now()
	defer p.view.close()
	if p.hints = s.hintsIn(p.view.Unread()); s.hinted && len(p.hints) == 0 {
		return ctx.Err()
	}
	p.sieve, p.sets = table.NewSieve(len(s.sizes), s.numbers, s.after), newUserSets(len(s.sizes))
	defer p.sieve.Release()
	for operand, numbers := range s.watched {
		for _, number := range numbers {
			p.sieve.Watch(operand, number)
		}
	}
	p.nested = s.named.Nested()
	p.users, p.counts = make([]int64, len(s.terms)), make([]int64, len(s.titles))
	s.noteWork(began)
	pacer := s.team.Join()
	defer pacer.Stop()
	for ; ctx.Err() == nil; pacer.Yield(ctx) {
		if more, err := p.step(); !more {
			return err
		}
	}
	return ctx.Err()
}

func (p *scanPart) step() (more bool, err error) {
	p.view.lock()
	defer p.view.unlock()
	defer p.scan.noteWork(time.Now())
	if p.view.Lost() || p.scan.lost.Load() {
		p.scan.lost.Store(true)
		return false, ErrOverlapBusy
	}
	for members := 0; p.more() && members < scanStepMembers && p.sieve.Users() <= table.SieveUsers; members++ {
		if l := p.next(); l != nil {
			p.sieve.Take(l)
			members += l.Len()
		}
	}
	p.fillSets()
	for i, term := range p.scan.terms {
		found := p.sets.evaluate(term, p.sieve.Users())
		p.users[i] += found.count(p.sieve.Users())
		if i == 0 && len(p.counts) > 0 {
			p.sieve.Count((*table.Set)(found), p.counts)
		}
	}
	p.sieve.Reset()
	return p.more(), nil
}

// fillSets finds the users of each operand among those of the sieve. The sieve marks a segment's users only for its narrowest
// operand, so a category also gets the users of those that it encloses.
func (p *scanPart) fillSets() {
	s, users := p.scan, p.sieve.Users()
	for _, operand := range p.nested {
		clear((*userSet)(&p.sets.byOperand[s.named.Enclosing(operand)]).of(users))
	}
	for operand := range s.watched {
		p.sieve.Drain(operand, &p.sets.byOperand[operand])
	}
	for _, operand := range p.nested {
		p.sets.unite(s.named.Enclosing(operand), operand, users)
	}
	for _, one := range s.samples {
		p.sieve.Sample(one.Sample, &p.sets.byOperand[one.operand])
	}
}

func (p *scanPart) more() bool { return !p.view.Done() && (!p.scan.hinted || len(p.hints) > 0) }

// next returns the next leaf that may have users of the terms, or nil.
func (p *scanPart) next() table.Leaf {
	if !p.scan.hinted {
		return p.view.Next()
	}
	if len(p.hints) > 2*scanAhead {
		p.view.table.PrefetchDirectory(firstOf(p.hints[2*scanAhead]))
		p.view.table.PrefetchLeaf(firstOf(p.hints[scanAhead]))
	}
	first := firstOf(p.hints[0])
	p.hints = p.hints[1:]
	return p.view.SkipTo(first)
}
