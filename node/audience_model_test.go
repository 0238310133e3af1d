package node

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/audience"
)

const modelUsers = 120

var modelTitles = []string{"a", "b", "c", "New York", `say "AND"`, "OR", "é<", "never written"}

// plainSets has the expiry of each user, by segment. Buckets are one second wide.
type plainSets map[string]map[string]int64

func (p plainSets) members(title string, at int64) map[string]bool {
	users := make(map[string]bool)
	for id, expiry := range p[title] {
		if expiry > at {
			users[id] = true
		}
	}
	return users
}

// draw returns a random expression and its users at an instant. It adds the titles that it names.
func (p plainSets) draw(r *rand.Rand, depth int, at int64, titles *[]string) (text string, users map[string]bool) {
	if depth == 0 || r.IntN(5) == 0 {
		title := modelTitles[r.IntN(len(modelTitles))]
		if !slices.Contains(*titles, title) {
			*titles = append(*titles, title)
		}
		return strconv.Quote(title), p.members(title, at)
	}
	left, users := p.draw(r, depth-1, at, titles)
	right, others := p.draw(r, depth-1, at, titles)
	switch r.IntN(4) {
	case 0:
		maps.DeleteFunc(users, func(id string, _ bool) bool { return !others[id] })
		return fmt.Sprintf("(%s AND %s)", left, right), users
	case 1:
		maps.DeleteFunc(users, func(id string, _ bool) bool { return others[id] })
		return fmt.Sprintf("(%s AND NOT %s)", left, right), users
	default:
		maps.Copy(users, others)
		return fmt.Sprintf("(%s OR %s)", left, right), users
	}
}

func (p plainSets) audience(users map[string]bool, titles []string, at int64, rank bool) Audience {
	a := Audience{UsersCount: int64(len(users))}
	for _, title := range titles {
		if len(p.members(title, at)) == 0 {
			a.Empty = append(a.Empty, audience.Titled(title))
		}
	}
	for _, title := range slices.Sorted(maps.Keys(p)) {
		both := p.members(title, at)
		if maps.DeleteFunc(both, func(id string, _ bool) bool { return !users[id] }); rank && len(both) > 0 {
			a.Segments = append(a.Segments, SegmentCount{Title: title, UsersCount: int64(len(both))})
		}
	}
	slices.SortStableFunc(a.Segments, func(a, b SegmentCount) int { return cmp.Compare(b.UsersCount, a.UsersCount) })
	return a
}

func (p plainSets) user(id string, at int64) (held []fsm.Membership) {
	for _, title := range slices.Sorted(maps.Keys(p)) {
		if expiry := p[title][id]; expiry > at {
			held = append(held, fsm.Membership{Segment: title, Expiry: expiry})
		}
	}
	return held
}

// audienceRun makes the same random changes to a cluster and to plain sets.
type audienceRun struct {
	*testCluster
	rand    *rand.Rand
	sets    plainSets
	version []ShardIndex // of all changes
}

func (a *audienceRun) anyNode() *Node { return a.nodes[a.addresses[a.rand.IntN(len(a.addresses))].ID] }

func (a *audienceRun) anyTitle() string { return modelTitles[a.rand.IntN(len(modelTitles)-1)] }

func (a *audienceRun) anyUser() string { return fmt.Sprint("u", a.rand.IntN(modelUsers)) }

func (a *audienceRun) changed(version []ShardIndex, err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
	a.version = append(a.version, version...)
}

// write puts and deletes memberships and erases users. What it puts expires within so many hours after an instant.
func (a *audienceRun) write(after int64, hours int64) {
	records := make([]fsm.Record, 150)
	for i := range records {
		id, title := a.anyUser(), a.anyTitle()
		records[i] = fsm.Record{Op: fsm.OpPut, ID: []byte(id), Segment: []byte(title)}
		switch r, dice := &records[i], a.rand.IntN(50); {
		case dice == 0:
			r.Op, r.Segment = fsm.OpErase, nil
			for _, users := range a.sets {
				delete(users, id)
			}
		case dice < 15:
			r.Op = fsm.OpDelete
			delete(a.sets[title], id)
		default:
			if a.sets[title] == nil {
				a.sets[title] = make(map[string]int64)
			}
			r.Expiry = after + 3600*a.rand.Int64N(hours+1)
			a.sets[title][id] = max(a.sets[title][id], r.Expiry)
		}
	}
	a.changed(a.anyNode().WriteAll(records, make([]fsm.Status, len(records))))
}

// expire writes memberships that end in a moment, and waits for that.
func (a *audienceRun) expire() {
	end := a.anyNode().clock.Now() + 2
	a.write(end, 0)
	for _, n := range a.nodes {
		eventually(a.t, "the expiry", func() bool { return n.clock.Now() >= end }, func() any { return n.Now() })
	}
}

func (a *audienceRun) replace() {
	n, title, with := a.anyNode(), a.anyTitle(), a.anyTitle()
	if title == with || len(a.sets.members(with, n.clock.Now())) == 0 {
		_, version, err := n.Empty([]byte(title))
		a.changed(version, err)
		delete(a.sets, title)
		return
	}
	a.changed(n.Replace([]byte(title), []byte(with), nil))
	a.sets[title] = a.sets[with]
	delete(a.sets, with)
}

// compare asks a node for a random audience and some users.
func (a *audienceRun) compare(n *Node, r Read) {
	a.t.Helper()
	now := n.clock.Now()
	at, rank := []int64{0, now - 100, now + 3600*a.rand.Int64N(12)}[a.rand.IntN(3)], a.rand.IntN(2) == 0
	var titles []string
	text, users := a.sets.draw(a.rand, 3, max(at, now), &titles)
	got, err := answered(a.t, func() (Audience, error) { return n.Audience(a.t.Context(), r, parse(a.t, text), at, rank) })
	want := a.sets.audience(users, titles, max(at, now), rank)
	if err != nil || got.UsersCount != want.UsersCount || !slices.Equal(got.Empty, want.Empty) || !slices.Equal(got.Segments, want.Segments) {
		a.t.Fatalf("%s, %s at %d:\n got %+v, %v\nwant %+v", n.options.Self.ID, text, at, got, err, want)
	}

	ids, wantHeld := [][]byte{[]byte("nobody")}, [][]fsm.Membership{nil}
	for range a.rand.IntN(30) { // with repetitions
		id := a.anyUser()
		ids, wantHeld = append(ids, []byte(id)), append(wantHeld, a.sets.user(id, now))
	}
	held, err := answered(a.t, func() ([][]fsm.Membership, error) { return n.Users(a.t.Context(), r, ids, "") })
	if err != nil || !slices.EqualFunc(held, wantHeld, slices.Equal) {
		a.t.Fatalf("%s, users %s:\n got %v, %v\nwant %v", n.options.Self.ID, ids, held, err, wantHeld)
	}
}

func parse(t testing.TB, text string) audience.Expr {
	t.Helper()
	e, err := audience.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// There are more nodes than replicas, so one node always holds nothing, and every other one only a part.
func TestAudiencesAndLookupsEqualPlainSets(t *testing.T) {
	const shards = 4
	c := newTestCluster(t, shards+1, 2)
	c.replicas, c.bucketSeconds = 1, 1
	c.adjust = func(o *Options) { o.WriteTimeout = time.Minute }
	c.startAll()
	seed := rand.Uint64()
	t.Log("seed", seed)
	a := &audienceRun{testCluster: c, rand: rand.New(rand.NewPCG(seed, 0)), sets: plainSets{}}
	first := c.nodes["n1"]
	round := func() {
		if a.write(first.clock.Now()+3600, 8); a.rand.IntN(3) == 0 {
			a.replace()
		}
		for _, at := range c.addresses {
			a.compare(c.nodes[at.ID], []Read{{Linearizable: true}, {Min: a.version}}[a.rand.IntN(2)])
			a.compare(c.nodes[at.ID], Read{}) // a node does not go back
		}
	}
	rounds := func() {
		a.expire()
		for range repeats(t, 40) {
			round()
		}
	}
	rounds()
	mustSplit(t, first, shards)
	eventually(t, "the shards have split and moved", func() bool {
		round()
		core := first.shards.Core()
		return len(core.Established()) == shards && !slices.ContainsFunc(core.Placed, cluster.Shard.IsMoving)
	}, func() any { return first.document.Newest().Shards })
	rounds()
}
