package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/errcode"
	"headcount/internal/listing"
	"headcount/internal/timeparse"
	"headcount/node/internal/peers"
)

type historyRow struct {
	at    int64
	title string
	count int64
}

// rowsOf reads all parts that are left, or as many as partsMax.
func rowsOf(parts HistoryParts, partsMax int) (rows []historyRow, _ error) {
	for more := true; more && partsMax != 0; partsMax-- {
		part, follows, err := parts()
		if err != nil {
			return rows, err
		}
		more = follows
		for _, tick := range part {
			for i, title := range tick.Titles {
				rows = append(rows, historyRow{tick.At, title, tick.Counts[i]})
			}
		}
	}
	return rows, nil
}

const allParts = -1

func (l *listingRun) plainRows(prefix string, from, to int64) (rows []historyRow) {
	for i, at := range l.ticks {
		for _, title := range slices.Sorted(maps.Keys(l.history[i])) {
			if count := l.history[i][title]; count > 0 && from <= at && at <= to && strings.HasPrefix(title, prefix) {
				rows = append(rows, historyRow{at, title, count})
			}
		}
	}
	return rows
}

func (l *listingRun) wantRows(got, want []historyRow) {
	l.t.Helper()
	if slices.Equal(got, want) {
		return
	}
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	l.t.Fatalf("%d rows, want %d. From row %d:\n got %v\nwant %v", len(got), len(want), same, got[same:min(same+5, len(got))], want[same:min(same+5, len(want))])
}

func (l *listingRun) compareHistory(n *Node, prefix string, from, to int64) {
	l.t.Helper()
	got, err := answered(l.t, func() ([]historyRow, error) {
		parts, err := n.AllHistory(Read{Linearizable: true}, prefix, from, to)
		if err != nil {
			return nil, err
		}
		return rowsOf(parts, allParts)
	})
	if err != nil {
		l.t.Fatal(err)
	}
	l.wantRows(got, l.plainRows(prefix, from, to))
}

// churn adds or removes a user in each of so many segments. They are so small that the shards have different titles.
func (l *listingRun) churn(segments int) {
	var records []fsm.Record
	for i := range segments {
		id, title := fmt.Sprint("u", i+l.rand.IntN(2)), fmt.Sprint("s", i)
		r := put(id, title, time.Now().AddDate(0, 1, 0))
		if l.sets[title] == nil {
			l.sets[title] = map[string]int64{}
		}
		if l.sets[title][id] != 0 {
			r.Op, r.Expiry = fsm.OpDelete, 0
			delete(l.sets[title], id)
		} else {
			l.sets[title][id] = r.Expiry
		}
		records = append(records, r)
	}
	for chunk := range slices.Chunk(records, 2000) {
		l.changed(l.anyNode().WriteAll(chunk, make([]fsm.Status, len(chunk))))
	}
}

// A tick has more rows than a part, a shard splits between two parts, and there is a draft that the plain sets lack.
func TestHistoryOfManySegmentsEqualsPlainSets(t *testing.T) {
	c := startForListing(t, 3, 2, 1, 1)
	l, first := newListingRun(c), c.nodes["n1"]
	l.changed(first.WriteAll([]fsm.Record{put("u1", draft.First().Title("s1"), time.Now().AddDate(0, 1, 0))}, make([]fsm.Status, 1)))
	l.tickAll(2)
	for range 3 {
		l.churn(9000)
		l.tickAll(2)
	}
	parts, err := answered(t, func() (HistoryParts, error) { return first.AllHistory(Read{Linearizable: true}, "", 0, timeparse.Max) })
	if err != nil {
		t.Fatal(err)
	}
	want := l.plainRows("", 0, timeparse.Max)
	begun, err := answered(t, func() ([]historyRow, error) { return rowsOf(parts, 1) })
	if err != nil || len(begun) >= 9000 {
		t.Fatalf("the first part has %d rows: %v", len(begun), err)
	}

	mustSplit(t, first, 3)
	eventually(t, "the shard has split and moved", func() bool {
		core := first.shards.Core()
		return len(core.Established()) == 3 && !slices.ContainsFunc(core.Placed, cluster.Shard.IsMoving)
	}, func() any { return first.document.Newest().Shards })
	l.churn(9000)
	l.tickAll(3)
	if _, err := answered(t, func() (_ any, err error) {
		rest, err := rowsOf(parts, allParts) // a part that has failed can be asked for again
		begun = append(begun, rest...)
		return nil, err
	}); err != nil {
		t.Fatal(err)
	}
	l.wantRows(begun, want)

	l.churn(9000)
	for _, n := range c.nodes {
		l.compareHistory(n, "", 0, timeparse.Max)
		l.compareHistory(n, "s1", l.ticks[2], l.ticks[4])
		q := listing.Query{Since: l.ticks[1+l.rand.IntN(4)], Order: listing.Order{Key: listing.ByChange}, Limit: 10_000, Detail: listing.Figures}
		if difference := l.difference(n, Read{Linearizable: true}, q); difference != "" {
			t.Fatalf("%.2000s", difference)
		}
	}
}

// One request to a shard covers many ticks, but not all of these.
func TestHistoryOfManyTicksEqualsPlainSets(t *testing.T) {
	c := startForListing(t, 1, 1, 1, 1)
	l, n := newListingRun(c), c.nodes["n1"]
	c.keepTicks(600)
	l.churn(3)
	for range 600 {
		l.tickAll(1)
	}
	l.compareHistory(n, "", 0, timeparse.Max)
	l.compareHistory(n, "nothing", 0, timeparse.Max)
}

// keepTicks changes the length of the history.
func (c *testCluster) keepTicks(points uint64) {
	n := c.nodes["n1"]
	n.options.ParseSetting = func(string, string) (cluster.Settings, error) { return cluster.Settings{HistoryPoints: points}, nil }
	if err := n.Set(cluster.HistoryPointsKey, fmt.Sprint(points), true); err != nil {
		c.t.Fatal(err)
	}
	r, _ := n.shards.Replica(0)
	eventually(c.t, "the shard has the setting", func() bool { return r.Machine.Settings().HistoryPoints == points }, func() any { return nil })
}

func TestAHistoryThatLosesATickFails(t *testing.T) {
	c := startForListing(t, 1, 1, 1, 1)
	l := newListingRun(c)
	l.churn(5000)
	l.tickAll(1)
	l.tickAll(1)
	parts, err := c.nodes["n1"].AllHistory(Read{}, "", 0, timeparse.Max)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := rowsOf(parts, 1); err != nil {
		t.Fatal(err)
	}
	c.keepTicks(1)
	if rows, err := rowsOf(parts, allParts); !errors.As(err, new(*Behind)) || len(rows) > 0 {
		t.Errorf("%d further rows, %v", len(rows), err)
	}
}

func TestAChangeSinceIsRightOrRefused(t *testing.T) {
	c := startForListing(t, 2, 1, 1, 1)
	l := newListingRun(c)
	holders, outsider := c.holdersAndOutsider()
	since := func(at int64) (listing.Page, error) {
		return outsider.ListSegments(t.Context(), Read{Linearizable: true}, listing.Query{Since: at, Limit: 1, Detail: listing.Trends})
	}
	wantRefusal := func(at int64, words string) {
		t.Helper()
		_, err := answered(t, func() (listing.Page, error) { return since(at) })
		if refused, ok := errors.AsType[*Refused](err); !ok || refused.Code != errcode.HistoryTooShort || !strings.Contains(refused.Reason, words) {
			t.Errorf("%v, want %q", err, words)
		}
	}
	l.writeSome()
	late := l.nextTick()
	wantRefusal(late, "it is empty")

	r, _ := holders[0].shards.Replica(0)
	if _, err := r.Group.Apply(t.Context(), fsm.AppendLateTicks(nil, late, late+5)); err != nil {
		t.Fatal(err)
	}
	c.tick(0, late)
	c.tick(0, late+10)
	wantRefusal(late-1, "it begins at "+time.Unix(late, 0).UTC().Format(time.RFC3339))
	if page, err := answered(t, func() (listing.Page, error) { return since(late + 9) }); err != nil || page.Since != late || page.SinceCountedAt != late+5 {
		t.Errorf("the tick at %d was late: %+v, %v", late, page, err)
	}

	holders[0].peers.Transport.Handle(peers.KindHistoryPart, nil)
	eventually(t, "a refusal beside an older node", func() bool {
		page, err := since(late)
		if err == nil {
			t.Fatalf("%+v", page)
		}
		return errors.As(err, new(*Behind)) && strings.Contains(err.Error(), "must be upgraded")
	}, func() any { return nil })
}

// BenchmarkAllHistory reads 400 ticks from four shards, of which the node that is asked holds one.
func BenchmarkAllHistory(b *testing.B) {
	const segments, shards, ticks = 10_000, 4, 400
	c := startForListing(b, shards, shards, 1, 60)
	n, now := c.nodes["n1"], time.Now()
	for user := range 10 {
		records := make([]fsm.Record, segments)
		for i := range records {
			records[i] = put(fmt.Sprint("u", user, "-", i), fmt.Sprintf("Campaign-%d-visitors", i), now.AddDate(0, 1, 0))
		}
		for chunk := range slices.Chunk(records, 2000) {
			if _, err := n.WriteAll(chunk, make([]fsm.Status, len(chunk))); err != nil {
				b.Fatal(err)
			}
		}
	}
	for i := range int64(ticks) {
		for shard := range shards {
			c.tick(shard, now.Unix()+1+i)
		}
	}
	for name, prefix := range map[string]string{"all": "", "eleven": "Campaign-123"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				parts, err := n.AllHistory(Read{}, prefix, 0, timeparse.Max)
				for more := true; more && err == nil; {
					_, more, err = parts()
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	for name, since := range map[string]int64{"list": 0, "list since": now.Unix() + 1} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				q := listing.Query{Since: since, Order: listing.Order{Key: listing.ByChange}, Limit: 50, Detail: listing.Trends}
				if page, err := n.ListSegments(b.Context(), Read{}, q); err != nil || page.Missing != "" {
					b.Fatal(page.Missing, err)
				}
			}
		})
	}
}
