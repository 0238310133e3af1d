package fsm_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/audience"
)

// largeModel is a shard with many users beside a plain map of when each membership ends.
type largeModel struct {
	*shard
	r      *rand.Rand
	zipf   *rand.Zipf
	users  int
	titles []string // the first has most of the users
	clock  int64
	time   int64 // the highest that any entry carried
	ends   map[string]map[string]int64
	banned map[string]int64 // suppressed users
	log    []logged
	held   []*heldLargeModel

	permanent bool // some of its puts never expire
}

// heldLargeModel is a snapshot that is not persisted yet, and what it must hold.
type heldLargeModel struct {
	takenSnapshot
	applied int
	ends    map[string]map[string]int64
}

func newLargeModel(t *testing.T, seed uint64, users, segments int) *largeModel {
	c := &largeModel{
		shard: newShard(t), r: rand.New(rand.NewPCG(seed, 0)), users: users,
		clock: noon, time: noon - day, ends: map[string]map[string]int64{}, banned: map[string]int64{},
	}
	c.note(settings{Revision: 2, SegmentsMax: 100, OutboxBytesMax: 1 << 40, HistoryPoints: 3})
	c.zipf = rand.NewZipf(c.r, 1.3, 2, uint64(segments-1))
	for i := range segments {
		c.titles = append(c.titles, numbered("segment", i))
		c.ends[c.titles[i]] = map[string]int64{}
	}
	return c
}

func (c *largeModel) put(id, title string, expiry int64) fsm.Status {
	end, held := min(roundUp(expiry, minute), fsm.Never), c.ends[title]
	old := held[id]
	switch {
	case c.banned[id] > c.time:
		return fsm.Suppressed
	case old > c.time && end <= old:
		return fsm.Unchanged
	case expiry <= c.time:
		return fsm.Expired
	}
	held[id] = end
	if old > c.time {
		return fsm.Renewed
	}
	return fsm.Created
}

func (c *largeModel) remove(id, title string) fsm.Status {
	old := c.ends[title][id]
	delete(c.ends[title], id)
	if old > c.time {
		return fsm.Deleted
	}
	return fsm.Absent
}

// write applies a batch in which a user comes several times now and then.
func (c *largeModel) write(records int) {
	c.t.Helper()
	c.time = max(c.time, c.clock)
	var list []fsm.Record
	var want []fsm.Status
	near := c.r.IntN(c.users)
	for range records {
		id := numbered("user", c.r.IntN(c.users))
		if c.r.IntN(4) == 0 {
			id = numbered("user", (near+c.r.IntN(5))%c.users)
		}
		title := c.titles[c.zipf.Uint64()]
		switch c.r.IntN(20) {
		case 4:
			until := c.clock + int64(c.r.IntN(day))
			list, want = append(list, suppress(id, until)), append(want, fsm.Erased)
			if until > c.time {
				c.banned[id] = max(c.banned[id], roundUp(until, minute))
			}
			for _, held := range c.ends {
				delete(held, id)
			}
		case 0:
			list = append(list, erase(id))
			for _, held := range c.ends {
				delete(held, id)
			}
			want = append(want, fsm.Erased)
		case 1, 2, 3:
			list, want = append(list, remove(id, title)), append(want, c.remove(id, title))
		default:
			expiry := c.clock - 5*minute + int64(c.r.IntN(2*day))
			if c.permanent && expiry%32 == 0 {
				expiry = fsm.Never
			}
			list, want = append(list, put(id, title, expiry)), append(want, c.put(id, title, expiry))
		}
	}
	c.send(list, want)
}

// changeList empties a segment, or gives it the users of another.
func (c *largeModel) changeList() {
	c.t.Helper()
	c.time = max(c.time, c.clock)
	title, with := c.titles[c.r.IntN(len(c.titles))], c.titles[c.r.IntN(len(c.titles))]
	if c.r.IntN(2) == 0 || title == with {
		status := fsm.Absent
		for _, end := range c.ends[title] {
			if end > c.time {
				status = fsm.Emptied
				break
			}
		}
		c.ends[title] = map[string]int64{}
		c.send([]fsm.Record{empty(title)}, []fsm.Status{status})
		return
	}
	c.ends[title], c.ends[with] = c.ends[with], map[string]int64{}
	c.send([]fsm.Record{replace(title, with, c.index)}, []fsm.Status{fsm.Replaced})
}

// send applies a batch, whose records must get these statuses.
func (c *largeModel) send(list []fsm.Record, want []fsm.Status) {
	c.t.Helper()
	c.sequence++
	b := batch{"node-1", 1, c.sequence, list}
	verdict, got := c.note(batches{c.clock, []batch{b}}).(fsm.Result).Verdicts[0], c.statusesOf(b)
	if verdict != fsm.Applied || len(got) != len(want) {
		c.t.Fatalf("verdict %d, %d statuses of %d", verdict, len(got), len(want))
	}
	for i := range want {
		if got[i] != want[i] {
			c.t.Fatalf("record %d of entry %d, %v: status %d, want %d", i, c.index, list[i], got[i], want[i])
		}
	}
}

// note applies an entry and keeps it for those that follow.
func (c *largeModel) note(e entry) any {
	result := c.propose(e)
	c.log = append(c.log, logged{index: c.index, data: e.encode(), digest: c.Stats().Digest, result: result})
	return result
}

func (c *largeModel) tick() {
	c.time = max(c.time, c.clock)
	c.note(tick{c.clock, c.clock})
	c.note(ack(c.index))
	for _, held := range c.ends {
		maps.DeleteFunc(held, func(_ string, end int64) bool { return end <= roundDown(c.clock, minute) })
	}
}

// check compares the counts, some users, an overlap and an audience.
func (c *largeModel) check(m *fsm.Machine, ends map[string]map[string]int64, now int64) {
	c.t.Helper()
	want := map[string]int64{}
	for title, held := range ends {
		for _, end := range held {
			if end > now {
				want[title]++
			}
		}
	}
	got := map[string]int64{}
	m.Counts(now, func(title string, count int64) { got[title] = count })
	if !maps.Equal(got, want) {
		c.t.Fatalf("counts %v, want %v", got, want)
	}
	for range 20 {
		id := numbered("user", c.r.IntN(c.users))
		var wantHeld []fsm.Membership
		for _, title := range slices.Sorted(maps.Keys(ends)) {
			if end := ends[title][id]; end > now {
				wantHeld = append(wantHeld, fsm.Membership{Segment: title, Expiry: end})
			}
		}
		if gotHeld := m.User(now, []byte(id)); !slices.Equal(gotHeld, wantHeld) {
			c.t.Fatalf("%s is in %v, want in %v", id, gotHeld, wantHeld)
		}
	}
	titles := slices.Clone(c.titles)
	c.r.Shuffle(len(titles), func(i, j int) { titles[i], titles[j] = titles[j], titles[i] })
	c.checkOverlap(m, ends, now, titles[:2+c.r.IntN(3)])
	q := audience.Query{Expr: drawExpr(c.r.IntN, titles), Now: now, At: now + int64(c.r.IntN(2)*c.r.IntN(day)), Rank: c.r.IntN(2) == 0}
	checkAudience(c.t.Context(), c.t, m, q, audienceOf(q, ends))
}

func (c *largeModel) checkOverlap(m *fsm.Machine, ends map[string]map[string]int64, now int64, titles []string) {
	c.t.Helper()
	got, err := m.Overlap(c.t.Context(), now, titles)
	want, in := fsm.Overlap{Index: m.Index()}, map[string]int{}
	for _, title := range titles {
		n := int64(0)
		for id, end := range ends[title] {
			if end > now {
				n++
				in[id]++
			}
		}
		want.Segments = append(want.Segments, n)
	}
	want.Union = int64(len(in))
	for _, n := range in {
		if n == len(titles) {
			want.Intersection++
		}
	}
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		c.t.Fatalf("overlap of %v: %+v, %v, want %+v", titles, got, err, want)
	}
}

func (c *largeModel) hold() {
	h := &heldLargeModel{takenSnapshot{takeSnapshot(c.t, c.Machine), c.Stats()}, len(c.log), map[string]map[string]int64{}}
	for title, held := range c.ends {
		h.ends[title] = maps.Clone(held)
	}
	c.held = append(c.held, h)
}

// persist persists a snapshot that was taken some time ago, into a new replica, which
// then follows the log.
func (c *largeModel) persist(i int) {
	c.t.Helper()
	h := c.held[i]
	c.held = slices.Delete(c.held, i, i+1)
	joined := newReplica(shardConfig)
	err := restore(joined.Machine, persist(c.t, h))
	h.Release()
	if err != nil || joined.Stats() != h.stats {
		c.t.Fatalf("a snapshot restored: %v\ngot  %+v\nwant %+v", err, joined.Stats(), h.stats)
	}
	c.check(joined.Machine, h.ends, h.stats.Time)
	for _, l := range c.log[h.applied:] {
		if got := joined.apply(l.index, l.data); fmt.Sprint(got) != fmt.Sprint(l.result) || joined.Stats().Digest != l.digest {
			c.t.Fatalf("entry %d on a replica that was restored differs", l.index)
		}
	}
	c.check(joined.Machine, c.ends, c.clock)
	if c.r.IntN(2) == 0 { // the rest is up to the replica
		c.Machine = joined.Machine
	}
}

// Tens of thousands of users come, go and are drained; what is persisted meanwhile is
// what was there when it was taken.
func TestLargeMachineBehavesLikeMap(t *testing.T) {
	t.Parallel()
	for seed, users := range []int{40_000, 3_000, 30} {
		t.Run(numbered("users", users), func(t *testing.T) {
			t.Parallel()
			c := newLargeModel(t, uint64(seed), users, 9)
			for range rounds(t, 150, 40, 40) {
				c.clock += int64(c.r.IntN(20 * minute))
				c.write(1 + c.r.IntN(3_000))
				switch c.r.IntN(10) {
				case 0, 1:
					c.tick()
				case 2:
					if len(c.held) < 3 {
						c.hold()
					}
				case 3:
					if n := len(c.held); n > 0 {
						c.persist(c.r.IntN(n))
					}
				case 4:
					c.clock += day
				case 6:
					c.changeList()
				case 5:
					c.check(c.Machine, c.ends, c.clock)
				}
			}
			for len(c.held) > 0 {
				c.persist(0)
			}
			c.check(c.Machine, c.ends, c.clock)
			c.clock += 3 * day
			c.tick()
			c.check(c.Machine, c.ends, c.clock)
			if st := c.Stats(); st.Memberships != 0 || st.Segments != 0 {
				t.Errorf("after all have expired: %+v", st)
			}
		})
	}
}
