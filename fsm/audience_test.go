package fsm_test

import (
	"context"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"testing"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/testenv"
)

// operandsOf returns the segments with these titles, categories that lie within each other, and samples.
func operandsOf(titles []string) audience.Operands {
	operands := audience.Operands{{Kind: audience.Category}, {Kind: audience.Sample, Name: "a", Share: 300_000}, {Kind: audience.Sample, Name: "b", Share: 500_000}}
	for i, title := range titles {
		if i%3 != 2 { // the others are only in categories
			operands = append(operands, audience.Titled(title))
		}
		operands = append(operands, audience.Operand{Kind: audience.Category, Name: title[:min(1+i%4, len(title))]})
	}
	return operands.Distinct()
}

// drawExpr returns a random expression over the [operandsOf] these titles.
func drawExpr(below func(int) int, titles []string) audience.Expr {
	e := audience.Expr{Operands: operandsOf(titles)}
	var draw func(depth int) audience.Term
	draw = func(depth int) audience.Term {
		t := audience.Term{Op: audience.Op(below(4))}
		switch {
		case depth == 0 || t.Op == audience.Member:
			return audience.Term{Op: audience.Member, Operand: below(len(e.Operands))}
		case t.Op == audience.Not:
			t.Args = []audience.Term{draw(depth - 1)}
		default:
			for range 2 + below(2) {
				t.Args = append(t.Args, draw(depth-1))
			}
		}
		return t
	}
	for {
		e.Root = draw(below(5))
		if _, err := audience.Parse(e.String()); err == nil {
			return e
		}
		e.Root = audience.Term{Op: audience.And, Args: []audience.Term{{Operand: slices.Index(e.Operands, audience.Titled(titles[0]))}, e.Root}}
		if _, err := audience.Parse(e.String()); err == nil {
			return e
		}
	}
}

// audienceOf answers a query from plain sets: ends has, by title and user, when each membership ends.
func audienceOf(q audience.Query, ends map[string]map[string]int64) audience.Result {
	return audienceUnder(shardConfig.HashKey, q, ends)
}

func audienceUnder(hashKey [16]byte, q audience.Query, ends map[string]map[string]int64) audience.Result {
	at, users := min(max(q.Now, q.At), endless-1), map[string]bool{}
	want, in := audience.Result{Sizes: make([]int64, len(q.Expr.Operands))}, map[string][]bool{}
	for title, held := range ends {
		for i, o := range q.Expr.Operands {
			if !o.Matches(title) {
				continue
			}
			for id, end := range held {
				if end > at {
					if in[id] == nil {
						in[id] = make([]bool, len(q.Expr.Operands))
					}
					in[id][i] = true
					want.Sizes[i]++
				}
			}
		}
	}
	for id, own := range in {
		if q.Expr.Root.Includes(func(i int) bool {
			o := q.Expr.Operands[i]
			return own[i] || o.Kind == audience.Sample && fsm.InSample(hashKey, []byte(id), o)
		}) {
			users[id] = true
		}
	}
	if want.Users = int64(len(users)); q.Rank {
		want.Segments = map[string]int64{}
		for title, held := range ends {
			for id, end := range held {
				if end > at && users[id] {
					want.Segments[title]++
				}
			}
		}
	}
	return want
}

func checkAudience(ctx context.Context, t testing.TB, m *fsm.Machine, q audience.Query, want audience.Result) {
	t.Helper()
	if got, err := m.Audience(ctx, q); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("audience %+v:\ngot  %+v, %v\nwant %+v", q, got, err, want)
	}
}

func (tr *modelRun) stepAudience() {
	tr.readAhead("audience", func(r *replica, m *model) {
		q := audience.Query{Expr: drawExpr(tr.draw.below, modelTitles), Now: tr.drawNow(r), At: tr.drawInstant(), Rank: tr.draw.below(2) == 0}
		ends := map[string]map[string]int64{}
		for who, end := range m.ends {
			if ends[who.segment] == nil {
				ends[who.segment] = map[string]int64{}
			}
			ends[who.segment][who.id] = end
		}
		asRead := q
		asRead.Now = r.readAt
		checkAudience(tr.t.Context(), tr.t, r.Machine, q, audienceUnder(tr.config.HashKey, asRead, ends))
	})
}

// meddling is a context that acts whenever a scan asks it whether to go on, which it does between its steps.
type meddling struct {
	context.Context
	act func()
	mu  sync.Mutex // the parts of a scan ask at the same time
}

func meddle(t *testing.T, act func()) context.Context {
	return &meddling{Context: t.Context(), act: act}
}

func (c *meddling) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.act()
	return c.Context.Err()
}

// Whatever is applied while an audience is counted, the result is that of the moment at which it was asked for.
func TestAudienceIsOfOneIndex(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c, steps := newLargeModel(t, 1, 30_000, 9), 0
	c.permanent = true
	ctx := meddle(t, func() {
		steps++
		c.clock += int64(c.r.IntN(20 * minute))
		c.write(1 + c.r.IntN(2_000))
		switch c.r.IntN(12) {
		case 0, 1, 2:
			c.tick()
		case 3:
			c.changeList()
		}
		c.note(batches{now: c.clock}) // sweeps, if it may
	})
	asked := rounds(t, 60, 20, 10)
	for range asked {
		for range 5 {
			c.write(3_000)
		}
		q := audience.Query{Expr: drawExpr(c.r.IntN, c.titles), Now: c.clock, Rank: true}
		checkAudience(ctx, t, c.Machine, q, audienceOf(q, c.ends))
	}
	if steps < 3*asked {
		t.Errorf("%d scans had only %d steps", asked, steps)
	}
}

// A segment outgrows its index, shrinks, and gets a new one from a sweep during which users come and go.
func TestAudienceOfSegmentThatGrowsAndShrinks(t *testing.T) {
	t.Parallel()
	s, r := newShard(t), rand.New(rand.NewPCG(1, 0))
	s.propose(settings{Revision: 2, SegmentsMax: 2})
	ends := map[string]map[string]int64{"large": {}, "other": {}}
	add := func(now int64, title string, users int, end int64) {
		var records []fsm.Record
		for range users {
			id := numbered("user", r.Int())
			records, ends[title][id] = append(records, put(id, title, end)), end
		}
		for some := range slices.Chunk(records, 1_000) {
			s.write(now, some...)
		}
	}
	// stepsAt checks the segment's users, and returns in how many steps they were counted.
	stepsAt := func(now int64) (steps int) {
		q := audience.Query{Expr: audience.OfSegment("large"), Now: now}
		checkAudience(meddle(t, func() { steps++ }), t, s.Machine, q, audienceOf(q, ends))
		return steps
	}
	add(noon, "other", 60_000, noon+day)
	add(noon, "large", 20, noon+day)
	if steps := stepsAt(noon); steps != 2 { // one in each half of the table
		t.Errorf("a small segment takes %d steps", steps)
	}
	add(noon, "large", 70_000, noon+minute)
	if steps := stepsAt(noon); steps < 50 {
		t.Errorf("a large segment takes only %d steps", steps)
	}
	s.tick(noon+minute, noon+minute)
	maps.DeleteFunc(ends["large"], func(_ string, end int64) bool { return end <= noon+minute })
	for s.IsReclaiming() {
		add(noon+minute, "large", 1, noon+day)
		stepsAt(noon + minute)
	}
	if steps := stepsAt(noon + minute); steps > 4 {
		t.Errorf("after the sweep, %d users take %d steps", len(ends["large"]), steps)
	}
}

// Users who are added and deleted leave hints behind, until the next tick.
func TestTickFreesStaleHints(t *testing.T) {
	s := newShard(t)
	s.write(noon, put("stays", "RU", noon+day))
	before := s.UsedBytes()
	for i := range 20 {
		var records []fsm.Record
		for j := range 500 {
			records = append(records, put(numbered("user", 500*i+j), "RU", noon+day), remove(numbered("user", 500*i+j), "RU"))
		}
		s.write(noon, records...)
	}
	s.tick(noon+minute, noon+minute)
	for s.IsReclaiming() {
		s.propose(ack(0))
	}
	if after := s.UsedBytes(); after > before {
		t.Errorf("one membership took %d bytes, and takes %d", before, after)
	}
}

// Otherwise, readers that follow each other without a gap would keep the sweep from its end.
func TestLaterScanDoesNotDelaySweep(t *testing.T) {
	s := newShard(t)
	var records []fsm.Record
	for i := range 1_000 {
		records = append(records, put(numbered("user", i), "RU", noon+day))
	}
	idle := s.UsedBytes()
	s.write(noon, records...)
	s.write(noon, empty("RU"))
	q := audience.Query{Expr: audience.OfSegment("RU"), Now: noon}
	checkAudience(meddle(t, func() {
		for range 10 {
			s.propose(ack(0))
		}
	}), t, s.Machine, q, audience.Result{Sizes: []int64{0}})
	if used := s.UsedBytes(); used != idle {
		t.Errorf("%d bytes are used, and %d by an empty shard", used, idle)
	}
}

// A scan goes on with the state that it began with.
func TestAudienceOutlastsSplitAndRestore(t *testing.T) {
	c := newLargeModel(t, 1, 10_000, 3)
	c.write(5_000)
	before := snapshotOf(t, c.Machine)
	c.write(5_000)
	for _, replaceState := range []func(){
		func() { c.split(8) },
		func() {
			if err := restore(c.Machine, before); err != nil {
				t.Fatal(err)
			}
		},
	} {
		q, steps := audience.Query{Expr: audience.OfSegment(c.titles[0]), Now: c.clock, Rank: true}, 0
		want, err := c.Audience(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		checkAudience(meddle(t, func() {
			if steps++; steps == 2 {
				replaceState()
			}
		}), t, c.Machine, q, want)
		if after, err := c.Audience(t.Context(), q); err != nil || after.Users == want.Users {
			t.Errorf("%d users before and after, %v", want.Users, err)
		}
	}
}
