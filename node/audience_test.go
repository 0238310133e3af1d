package node

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/scrape"
	"headcount/node/internal/peers"
	"headcount/transport"
)

// startWithEmptyNode starts a cluster of one shard. It returns the nodes that hold it, in the order in which they
// are asked, and one that holds nothing.
func startWithEmptyNode(t testing.TB, replicas int) (holders []*Node, empty *Node) {
	c := newTestCluster(t, replicas+1, 1)
	c.replicas = replicas
	c.startAll()
	for id, n := range c.nodes {
		if !n.shards.Core().Placed[0].IsOn(id) {
			empty = n
		}
	}
	c.upload(empty, "a", 10)
	for _, id := range empty.shards.Core().Shards[0].Others() {
		holders = append(holders, c.nodes[id])
		c.count(id, "a")
	}
	return holders, empty
}

func TestEightClientsSeeTheOldListOrTheNew(t *testing.T) {
	c := newTestCluster(alone{t}, 3, 4)
	c.replicas = 1
	c.startAll()
	writer := c.nodes["n1"]
	upload := func(title string, users int) {
		records := make([]fsm.Record, users)
		for i := range records {
			records[i] = put(fmt.Sprint("u", i), title, nextWeek)
		}
		mustWriteAll(t, writer, records)
	}
	upload("all", 200)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for client := range 8 {
		n, rank := c.nodes[fmt.Sprint("n", 1+client%3)], client%2 == 0
		e := parse(t, map[bool]string{false: "all AND list", true: "all"}[rank])
		clients.Go(func() {
			for ctx.Err() == nil {
				a, err := n.Audience(t.Context(), Read{}, e, 0, rank)
				halfReplaced := func(s SegmentCount) bool { return s.Title == "list" && s.UsersCount%100 != 0 }
				if err != nil || a.UsersCount%100 != 0 || slices.ContainsFunc(a.Segments, halfReplaced) {
					t.Errorf("%+v, %v", a, err)
					return
				}
			}
		})
	}
	for round := range repeats(t, 48) {
		upload("new", 100*(1+round%2))
		mustReplace(t, writer, "list", "new")
	}
}

func TestAClientThatLeavesEndsItsWaitOnAnotherNode(t *testing.T) {
	holders, empty := startWithEmptyNode(t, 1)
	holdScans(t, holders[0])
	ctx, leave := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer leave()
	e := parse(t, "a")
	clients.Go(func() {
		_, err := empty.Audience(ctx, Read{}, e, 0, false)
		wantBusy(t, err, "canceled")
	})
	clients.Go(func() {
		_, err := empty.Overlap(ctx, Read{}, []string{"a", "b"})
		wantBusy(t, err, "canceled")
	})
	awaitScans(t, holders[0], "scans_waiting 2")
	awaitScans(t, empty, "scans_running 0", "audiences_in_progress 1", "overlaps_in_progress 1")
	leave()
	awaitScans(t, holders[0], "scans_waiting 0", `audiences_total{outcome="given-up"} 1`, `overlaps_total{outcome="given-up"} 1`)
}

func TestReplicasOfAnOlderProgramArePassedOver(t *testing.T) {
	testenv.Slow(t)
	holders, empty := startWithEmptyNode(t, 3)
	for i, n := range holders {
		n.peers.Transport.Handle(peers.KindAudience, nil)
		n.peers.Transport.Handle(peers.KindUsers, nil)
		a, audienceErr := empty.Audience(t.Context(), Read{Linearizable: true}, parse(t, "a"), 0, false)
		users, usersErr := empty.Users(t.Context(), Read{Linearizable: true}, [][]byte{[]byte("a-1")}, "")
		if i < len(holders)-1 {
			if err := errors.Join(audienceErr, usersErr); err != nil || a.UsersCount != 10 || len(users[0]) != 1 {
				t.Errorf("with %d older replicas: %+v, %v, %v", i+1, a, users, err)
			}
			continue
		}
		for _, err := range []error{audienceErr, usersErr} {
			if !errors.As(err, new(*Behind)) || !strings.Contains(err.Error(), "must be upgraded") {
				t.Errorf("with only older replicas: %v", err)
			}
		}
	}
}

func TestQuestionsOfOtherNodesAreChecked(t *testing.T) {
	holders, empty := startWithEmptyNode(t, 1)
	for _, request := range []struct {
		kind     transport.Kind
		question map[string]any
		want     string
	}{
		{peers.KindAudience, nil, "names no segment"},
		{peers.KindAudience, map[string]any{"Expr": "a AND"}, "reading the audience"},
		{peers.KindAudience, map[string]any{"Expr": "NOT a"}, "reading the audience"},
		{peers.KindOverlap, map[string]any{"Titles": []string{"a"}}, "name 2 to 8"},
	} {
		_, err := empty.peers.Call(t.Context(), holders[0].options.Self.ID, request.kind, question(request.question))
		if err == nil || !strings.Contains(err.Error(), request.want) {
			t.Errorf("%v: %v, want %q", request.question, err, request.want)
		}
	}
}

// One user is in as many segments as a shard can have, with titles that JSON would make six times as long.
func TestTheLargestRepliesFitBetweenNodes(t *testing.T) {
	long(t)
	const segments = 100_000
	holders, empty := startWithEmptyNode(alone{t}, 1)
	holder := holders[0]
	settings := holder.options.Settings
	settings.SegmentsMax = segments
	holder.TakeFile(settings)
	empty.TakeFile(settings)
	machine := holder.shards.Core().Shards[0].Replica.Load().Machine
	eventually(t, "the limit is raised", func() bool { return machine.Stats().Settings.SegmentsMax == segments }, func() any { return machine.Stats() })
	records := []fsm.Record{put("ann", "a", nextWeek)}
	for i := range segments - 1 {
		records = append(records, put("ann", fmt.Sprintf("%s%06d", strings.Repeat("<", fsm.NameBytesMax-6), i), nextWeek))
	}
	for chunk := range slices.Chunk(records, 5000) {
		mustWriteAll(t, holder, chunk)
	}
	for _, n := range []*Node{holder, empty} {
		lookUp := func(times int) (users [][]fsm.Membership, err error) {
			eventually(t, "the replica answers in time", func() bool {
				users, err = n.Users(t.Context(), Read{}, slices.Repeat([][]byte{[]byte("ann")}, times), "")
				return !errors.As(err, new(*Behind))
			}, func() any { return err })
			return users, err
		}
		if a, err := n.Audience(t.Context(), Read{}, parse(t, "a"), 0, true); err != nil || len(a.Segments) != segments {
			t.Errorf("a ranking of %d segments, %v", len(a.Segments), err)
		}
		if users, err := lookUp(1); err != nil || len(users[0]) != segments {
			t.Errorf("looking up the user: %v", err)
		}
		if _, err := lookUp(1000); !errors.As(err, new(*Invalid)) || !strings.Contains(err.Error(), "fewer users") {
			t.Errorf("looking up a thousand such users: %v", err)
		}
	}
}

func TestALookupIsBoundedOverAllShards(t *testing.T) {
	const segments, membershipsMax = 500, 100_000
	c := newTestCluster(t, 1, 2)
	c.startAll()
	n := c.nodes["n1"]
	var ids [][]byte
	var records []fsm.Record
	for shard := range uint32(2) {
		id := userOf(n, shard)
		ids = append(ids, slices.Repeat([][]byte{[]byte(id)}, membershipsMax/2/segments)...)
		for i := range segments {
			records = append(records, put(id, fmt.Sprint(i), nextWeek))
		}
	}
	version, err := n.WriteAll(records, make([]fsm.Status, len(records)))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Users(t.Context(), Read{Min: version}, ids, ""); err != nil {
		t.Errorf("at the bound: %v", err)
	}
	if _, err := n.Users(t.Context(), Read{Min: version}, append(ids, ids[0]), ""); !errors.As(err, new(*Invalid)) {
		t.Errorf("beyond the bound: %v", err)
	}
}

func TestABusyReplicaIsBusyThroughAnotherNode(t *testing.T) {
	holders, empty := startWithEmptyNode(t, 1)
	holdScans(t, holders[0])
	ctx, leave := context.WithCancel(t.Context())
	var others sync.WaitGroup
	defer others.Wait()
	defer leave()
	answer := holders[0].reader.Handlers()[peers.KindAudience]
	for range 2 * 96 { // with the reserve for quick ones
		others.Go(func() { _, _ = answer(ctx, question(map[string]any{"Expr": "a"})) })
	}
	awaitScans(t, holders[0], "audiences_in_progress 192")
	_, err := empty.Audience(t.Context(), Read{}, parse(t, "a"), 0, false)
	wantBusy(t, err, "96 overlaps and audiences")
	awaitScans(t, empty, `audiences_total{outcome="disturbed"} 1`)
}

func wantBusy(t *testing.T, err error, words string) {
	t.Helper()
	if busy, ok := errors.AsType[*Busy](err); !ok || !strings.Contains(busy.Reason, words) || busy.RetryAfter == 0 {
		t.Errorf("%v, want a *Busy that says %q", err, words)
	}
}

// awaitScans waits until the metrics of a node's heavy reads have these lines.
func awaitScans(t *testing.T, n *Node, lines ...string) {
	t.Helper()
	var text string
	eventually(t, fmt.Sprint(n.options.Self.ID, " has the metrics ", lines), func() bool {
		text = scrape.Samples(t, n.reader.Scans.Collect)
		return !slices.ContainsFunc(lines, func(line string) bool { return !strings.Contains(text, "headcount_"+line+"\n") })
	}, func() any { return text })
}

// holdScans takes all places of a node's queue, so that every scan waits.
func holdScans(t *testing.T, n *Node) {
	holdPlaces(t, n, false)
	holdPlaces(t, n, true)
}

func holdPlaces(t *testing.T, n *Node, quick bool) {
	for range max(1, runtime.GOMAXPROCS(0)/2) {
		if _, err := n.reader.Scans.Enter(t.Context(), quick); err != nil {
			t.Fatal(err)
		}
	}
}

func TestASmallQuestionDoesNotWaitForLargeOnes(t *testing.T) {
	c := startPlaced(t, 1, 1)
	n := c.nodes["n1"]
	c.upload(n, "small", 100)
	c.upload(n, "large", 70_000)
	holdPlaces(t, n, false)
	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	large := parse(t, "large OR small")
	client.Go(func() {
		if a, err := n.Audience(ctx, Read{}, large, 0, false); err == nil {
			t.Errorf("a scan of the whole shard had no place, and counted %+v", a)
		}
	})
	defer client.Wait()
	defer cancel()
	awaitScans(t, n, "scans_waiting 1")
	if a, err := n.Audience(ctx, Read{}, parse(t, "small AND (large OR small)"), 0, false); err != nil || a.UsersCount != 100 {
		t.Errorf("%+v, %v", a, err)
	}
	if o, err := n.Overlap(ctx, Read{}, []string{"large", "small"}); err != nil || o.Union+o.Intersection != 70_100 {
		t.Errorf("%+v, %v", o, err)
	}
}

// A node takes longer to hear of a split than other reads wait, which is five seconds.
func TestAHeavyReadStartsAgainForAllOfItsTime(t *testing.T) {
	long(t)
	c := startPlaced(t, 3, 1)
	n, late := c.nodes["n1"], c.nodes["n3"]
	c.upload(n, "s", 100)
	follow := splitAheadOf(t, n, late)
	var client sync.WaitGroup
	e := parse(t, "s")
	client.Go(func() {
		if a, err := late.Audience(t.Context(), Read{}, e, 0, false); err != nil || a.UsersCount != 100 {
			t.Errorf("%+v, %v", a, err)
		}
	})
	defer client.Wait()
	defer follow()
	awaitScans(t, late, "audiences_in_progress 1")
	if _, err := late.Count(Read{}, []byte("s")); !errors.As(err, new(*Behind)) {
		t.Errorf("a count that began later: %v", err)
	}
}
