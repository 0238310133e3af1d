package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/listing"
	"headcount/internal/timeparse"
	"headcount/node/internal/peers"
	"headcount/transport"
)

// byHand is the schedule of a test that proposes its own ticks.
type byHand struct{}

func (byHand) Next(t time.Time) time.Time { return t.AddDate(1, 0, 0) }

// startForListing starts a cluster that ticks by hand, and has room for many segments.
func startForListing(t testing.TB, nodes, shards, replicas int, bucketSeconds int64) *testCluster {
	c := newTestCluster(t, nodes, shards)
	c.replicas, c.bucketSeconds = replicas, bucketSeconds
	c.adjust = func(o *Options) {
		o.Schedule = func(string, string) (Schedule, error) { return byHand{}, nil }
		o.Settings.SegmentsMax, o.WriteTimeout = 100_000, time.Minute
	}
	c.startAll()
	return c
}

// tick has one shard tick.
func (c *testCluster) tick(shard int, at int64) {
	c.t.Helper()
	var err error
	eventually(c.t, "the tick is applied", func() bool {
		for _, n := range c.nodes {
			if r, _ := n.shards.Replica(uint32(shard)); r != nil && r.Group.IsLeader() {
				_, err = r.Group.Apply(c.t.Context(), fsm.AppendTick(nil, fsm.Tick{Now: at, Scheduled: at}))
				return err == nil
			}
		}
		return false
	}, func() any { return err })
}

// listingRun keeps the counts at each tick beside the plain sets.
type listingRun struct {
	audienceRun
	ticks   []int64
	history []map[string]int64
}

func newListingRun(c *testCluster) *listingRun {
	seed := rand.Uint64()
	c.t.Log("seed", seed)
	return &listingRun{audienceRun: audienceRun{testCluster: c, rand: rand.New(rand.NewPCG(seed, 0)), sets: plainSets{}}}
}

// writeSome writes memberships of which about half end within a week.
func (l *listingRun) writeSome() { l.write(time.Now().Unix()+1800, 14*24) }

func (l *listingRun) nextTick() int64 {
	return slices.Max(append([]int64{l.anyNode().clock.Now()}, l.ticks...)) + 2 // leaves an instant between two ticks
}

func (l *listingRun) tickAll(shards int) {
	at, counts := l.nextTick(), make(map[string]int64)
	for shard := range shards {
		l.tick(shard, at)
	}
	for title := range l.sets {
		counts[title] = int64(len(l.sets.members(title, at)))
	}
	l.ticks, l.history = append(l.ticks, at), append(l.history, counts)
}

func (l *listingRun) anyQuery() listing.Query {
	pick := func(texts ...string) string { return texts[l.rand.IntN(len(texts))] }
	q := listing.Query{
		Prefix: pick("", "", "", "New", "a"), Search: pick("", "", "", "A", "or", "É", `"`, "nobody"),
		Order:  listing.Order{Key: listing.Key(pick("users", "title", "change", "expiring", "match")), Descending: l.rand.IntN(2) == 0},
		Offset: l.rand.IntN(3), Limit: 1 + l.rand.IntN(8), Detail: listing.Detail(l.rand.IntN(3)),
	}
	if len(l.ticks) > 0 && l.rand.IntN(2) == 0 {
		q.Since = l.ticks[l.rand.IntN(len(l.ticks))] + l.rand.Int64N(2)
	}
	if q.Order.Key.IsFigure() || q.Since != 0 {
		q.Detail = max(q.Detail, listing.Figures)
	}
	return q
}

// page answers a query from the plain sets.
func (l *listingRun) page(q listing.Query, expiringBy int64) listing.Page {
	page := listing.Page{Order: q.Order, Detail: q.Detail, Rows: []listing.Row{}}
	first := max(0, len(l.ticks)-30)
	if q.Detail != listing.Counts {
		page.Ticks, page.ExpiringBy = l.ticks[first:], expiringBy
	}
	search := strings.ToLower(q.Search)
	var earlier map[string]int64
	for i, at := range l.ticks {
		if at <= q.Since {
			page.Since, earlier = at, l.history[i]
		}
	}
	titles := slices.AppendSeq(slices.Collect(maps.Keys(l.sets)), maps.Keys(earlier))
	slices.Sort(titles)
	for _, title := range slices.Compact(titles) {
		row := listing.Row{Title: title, UsersCount: int64(len(l.sets[title]))}
		if row.UsersCount == 0 && earlier[title] == 0 || !strings.HasPrefix(title, q.Prefix) {
			continue
		}
		if page.Total++; !strings.Contains(strings.ToLower(title), search) {
			continue
		}
		if q.Detail != listing.Counts {
			row.Expiring = row.UsersCount - int64(len(l.sets.members(title, expiringBy)))
			for _, counts := range l.history[first:] {
				if row.Change = row.UsersCount - counts[title]; q.Detail == listing.Trends {
					row.Trend = append(row.Trend, counts[title])
				}
			}
		}
		if q.Since != 0 {
			row.Change = row.UsersCount - earlier[title]
		}
		page.Rows = append(page.Rows, row)
	}
	word := regexp.MustCompile(`[^\pL\pM\pN]` + regexp.QuoteMeta(search) + `($|[^\pL\pM\pN])`)
	rank := func(r listing.Row) int64 {
		lower := strings.ToLower(r.Title)
		group := slices.Index([]bool{r.Title == q.Search, lower == search, strings.HasPrefix(lower, search), word.MatchString(lower), true}, true)
		return map[listing.Key]int64{"users": r.UsersCount, "change": r.Change, "expiring": r.Expiring, "match": int64(group)<<32 - r.UsersCount}[q.Order.Key]
	}
	slices.SortStableFunc(page.Rows, func(a, b listing.Row) int {
		if q.Order.Descending {
			a, b = b, a
		}
		if q.Order.Key == listing.ByTitle {
			return cmp.Compare(a.Title, b.Title)
		}
		return cmp.Compare(rank(a), rank(b))
	})
	page.Matches = len(page.Rows)
	page.Rows = page.Rows[min(q.Offset, page.Matches):min(q.Offset+q.Limit, page.Matches)]
	return page
}

// difference says how a node's page differs from that of the plain sets, "" if it does not. A replica has a second or
// two for its figures, so the node may say that they are missing: that is no answer yet.
func (l *listingRun) difference(n *Node, r Read, q listing.Query) string {
	const week = 7 * 24 * 3600
	before := n.clock.Now()
	var got listing.Page
	var err error
	eventually(l.t, "a page with all its figures", func() bool {
		got, err = n.ListSegments(l.t.Context(), r, q)
		return got.Missing == "" && !errors.As(err, new(*Behind))
	}, func() any { return fmt.Sprint(got.Missing, err) })
	want := l.page(q, min(max(got.ExpiringBy, before+week), n.clock.Now()+week))
	if len(got.Ticks) == 0 {
		got.Ticks = nil
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		return fmt.Sprintf("%s, %+v:\n got %+v, %v\nwant %+v", n.options.Self.ID, q, got, err, want)
	}
	return ""
}

func (l *listingRun) compareAll() {
	l.t.Helper()
	for _, n := range l.nodes {
		for _, r := range []Read{{Linearizable: true}, {}} { // a node does not go back
			if difference := l.difference(n, r, l.anyQuery()); difference != "" {
				l.t.Fatal(difference)
			}
		}
		l.compareHistory(n, l.anyQuery().Prefix, l.anyQuery().Since, cmp.Or(l.anyQuery().Since, timeparse.Max))
	}
}

// There are more nodes than replicas, so one node always holds nothing, and every other one only a part.
func TestListOfSegmentsEqualsPlainSets(t *testing.T) {
	const shards = 3
	c := startForListing(t, shards+1, 2, 1, 1)
	l, first := newListingRun(c), c.nodes["n1"]
	round := func() {
		if l.writeSome(); l.rand.IntN(3) == 0 {
			l.replace()
		}
		l.compareAll()
	}
	l.compareAll()
	round()
	for i := range listing.TrendTicks {
		if l.tickAll(2); i%4 == 0 {
			round()
		}
	}
	mustSplit(t, first, shards)
	eventually(t, "the shard has split and moved", func() bool {
		round()
		core := first.shards.Core()
		return len(core.Established()) == shards && !slices.ContainsFunc(core.Placed, cluster.Shard.IsMoving)
	}, func() any { return first.document.Newest().Shards })
	for range 4 {
		l.tickAll(shards)
		round()
	}
	l.tick(1, l.nextTick()) // a tick counts once all shards have it
	round()
}

// holdersAndOutsider returns the nodes that have a replica of the only shard, and one that has none.
func (c *testCluster) holdersAndOutsider() (holders []*Node, outsider *Node) {
	for _, n := range c.nodes {
		if r, _ := n.shards.Replica(0); r != nil {
			holders = append(holders, n)
		} else {
			outsider = n
		}
	}
	return holders, outsider
}

func TestListKeepsItsCountsWhenNoReplicaGivesFigures(t *testing.T) {
	c := startForListing(t, 4, 1, 3, 1)
	l := newListingRun(c)
	l.writeSome()
	l.tickAll(1)
	l.writeSome()
	l.compareAll()
	holders, outsider := c.holdersAndOutsider()
	q := listing.Query{Order: listing.Order{Key: listing.ByChange}, Limit: 5, Detail: listing.Trends}
	wantFigures := func(when string) {
		t.Helper()
		var difference string
		eventually(t, "the figures "+when, func() bool {
			difference = l.difference(outsider, Read{}, q)
			return difference == ""
		}, func() any { return difference })
	}
	wantCounts := func(when string) {
		t.Helper()
		got, err := outsider.ListSegments(t.Context(), Read{}, q)
		want := l.page(listing.Query{Order: listing.Order{Key: listing.ByUsers, Descending: true}, Limit: q.Limit}, 0)
		if want.Missing = got.Missing; err != nil || !reflect.DeepEqual(got, want) || !strings.Contains(got.Missing, "no replica of shard 0") {
			t.Errorf("%s:\n got %+v, %v\nwant %+v", when, got, err, want)
		}
	}
	for _, n := range holders {
		wantFigures("while a replica has this version")
		n.peers.Transport.Handle(peers.KindTicks, nil)
		n.peers.Transport.Handle(peers.KindFigures, nil)
	}
	wantCounts("beside older nodes")
	for _, n := range holders {
		n.peers.Handle(peers.KindTicks, n.reader.Handlers()[peers.KindTicks])
	}
	wantCounts("when the second request fails")
	for _, n := range holders {
		n.peers.Handle(peers.KindFigures, n.reader.Handlers()[peers.KindFigures])
	}
	for _, n := range holders {
		wantFigures("while a replica is alive")
		c.stop(n.options.Self.ID)
	}
	wantCounts("without a replica")
}

func TestListAsksByBatchesAndNotBySegment(t *testing.T) {
	c := startForListing(t, 2, 1, 1, 1)
	l := newListingRun(c)
	holders, outsider := c.holdersAndOutsider()
	var records []fsm.Record
	for i := range 16_384 + 100 { // more than one request takes
		title := fmt.Sprintf("%05d", i)
		l.sets[title] = map[string]int64{"u": time.Now().Unix() + 1800 + int64(i%14)*24*3600}
		records = append(records, put("u", title, time.Unix(l.sets[title]["u"], 0)))
	}
	for chunk := range slices.Chunk(records, 2000) {
		l.changed(outsider.WriteAll(chunk, make([]fsm.Status, len(chunk))))
	}
	var requests atomic.Int64
	for kind, answer := range map[transport.Kind]transport.Handler{peers.KindTicks: holders[0].reader.Handlers()[peers.KindTicks], peers.KindFigures: holders[0].reader.Handlers()[peers.KindFigures]} {
		holders[0].peers.Handle(kind, func(ctx context.Context, payload []byte) ([]byte, error) {
			requests.Add(1)
			return answer(ctx, payload)
		})
	}
	for want, q := range map[int64]listing.Query{
		0: {Order: listing.Order{Key: listing.ByTitle}, Limit: 10},
		2: {Order: listing.Order{Key: listing.ByTitle}, Limit: listing.TrendRowsMax, Detail: listing.Trends},
		3: {Order: listing.Order{Key: listing.ByTitle}, Limit: len(records), Detail: listing.Figures},
		4: {Order: listing.Order{Key: listing.ByExpiring}, Offset: 8000, Limit: 500, Detail: listing.Trends},
	} {
		var difference string
		eventually(t, "a page within the timeouts", func() bool {
			requests.Store(0)
			difference = l.difference(outsider, Read{Min: l.version}, q)
			return difference == ""
		}, func() any { return fmt.Sprintf("%.2000s", difference) })
		if got := requests.Load(); got != want {
			t.Errorf("%+v took %d requests, want %d", q, got, want)
		}
	}
}

func TestListWaitsForItsTurn(t *testing.T) {
	n := startForListing(t, 1, 1, 1, 1).nodes["n1"]
	q := listing.Query{Order: listing.Order{Key: listing.ByUsers}, Limit: 1}
	for n.reader.Listings.TryAcquire(1) {
	}
	brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := n.ListSegments(brief, Read{}, q); !errors.As(err, new(*Busy)) {
		t.Errorf("without a place: %v", err)
	}
	n.reader.Listings.Release(1)
	for range 2 {
		if _, err := n.ListSegments(t.Context(), Read{}, q); err != nil {
			t.Errorf("with one place: %v", err)
		}
	}
}
