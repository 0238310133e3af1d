package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"headcount/internal/listing"
	"headcount/node/internal/peers"
	"headcount/transport"
)

// beforeAnswering has a node call a function when it gets a query of another node.
func beforeAnswering(n *Node, kind transport.Kind, f func(context.Context)) {
	answer := n.reader.Handlers()[kind]
	n.peers.Handle(kind, func(ctx context.Context, payload []byte) ([]byte, error) {
		f(ctx)
		return answer(ctx, payload)
	})
}

// The other node answers for none of its shards until it has been asked for all.
func TestReadsAskAllShardsAtOnce(t *testing.T) {
	const shards, users = 8, 400
	c := newTestCluster(t, 2, shards)
	c.replicas = 1
	c.startAll()
	n := c.nodes["n1"]
	records := newUsers("a", users)
	r := Read{Min: mustWriteAll(t, n, records)}
	var ids [][]byte
	for _, record := range records {
		ids = append(ids, record.ID)
	}
	for kind, isRight := range map[transport.Kind]func() bool{
		peers.KindAudience: func() bool {
			a, err := n.Audience(t.Context(), r, parse(t, "a"), 0, false)
			return err == nil && a.UsersCount == users
		},
		peers.KindUsers: func() bool {
			found, err := n.Users(t.Context(), r, ids, "")
			return err == nil && len(slices.Concat(found...)) == users
		},
		peers.KindFigures: func() bool {
			page, err := n.ListSegments(t.Context(), r, listing.Query{Limit: 1, Detail: listing.Figures})
			return err == nil && page.Missing == "" && page.Rows[0].UsersCount == users
		},
	} {
		var open atomic.Int32
		together, release := context.WithCancel(t.Context())
		beforeAnswering(c.nodes["n2"], kind, func(ctx context.Context) {
			defer open.Add(-1)
			if open.Add(1) == shards/2 {
				release()
			}
			select {
			case <-together.Done():
			case <-ctx.Done():
			}
		})
		eventually(t, fmt.Sprint("a read of kind ", kind, " is answered"), isRight, func() any { return together.Err() })
		if together.Err() == nil {
			t.Errorf("the read made no requests of kind %d", kind)
		}
		release()
	}
}

func TestReadsUseAllReplicas(t *testing.T) {
	c := startPlaced(t, 6, 1)
	c.upload(c.nodes["n1"], "a", 10)
	var askers []*Node
	var lookups, scans sync.Map // the nodes that were asked
	for id, n := range c.nodes {
		if !n.shards.Core().Placed[0].IsOn(id) {
			askers = append(askers, n)
		}
		beforeAnswering(n, peers.KindUser, func(context.Context) { lookups.Store(id, true) })
		beforeAnswering(n, peers.KindAudience, func(ctx context.Context) {
			scans.Store(id, true)
			<-ctx.Done()
		})
	}
	nodes := func(asked *sync.Map) (ids []any) {
		for id := range asked.Range {
			ids = append(ids, id)
		}
		return ids
	}
	eventually(t, "three nodes look a user up at three replicas", func() bool {
		lookups.Clear()
		for _, n := range askers {
			if held, err := n.User(Read{}, []byte("a-1")); err != nil || len(held) != 1 {
				return false
			}
		}
		return len(nodes(&lookups)) == 3
	}, func() any { return nodes(&lookups) })

	ctx, leave := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer leave()
	e := parse(t, "a")
	eventually(t, "the rankings of one node are at three replicas", func() bool {
		if _, healthy := askers[0].shards.Core().Shards[0].Ranked(); healthy == 3 {
			clients.Go(func() { _, _ = askers[0].Audience(ctx, Read{}, e, 0, true) })
		}
		return len(nodes(&scans)) == 3
	}, func() any { return nodes(&scans) })
}

func TestAFollowerThatLagsLeavesAReadToTheLeader(t *testing.T) {
	holders, _ := startWithEmptyNode(t, 1)
	request := fmt.Appendf(nil, `{"Index":1000000,"Follower":%q}`, holders[0].options.Self.ID)
	_, err := holders[0].reader.Handlers()[peers.KindUsers](t.Context(), request)
	if err == nil || !strings.Contains(err.Error(), "has not reached index 1000000 within 0s") {
		t.Error(err)
	}
}

func TestLargeQuestionsLeaveRoomForASmallOne(t *testing.T) {
	holders, empty := startWithEmptyNode(t, 1)
	holder := holders[0]
	r := Read{Min: mustWriteAll(t, holder, newUsers("large", 70_000))}
	holdPlaces(t, holder, false)
	ctx, leave := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer leave()
	large := parse(t, "large")
	wantOnlySmallOnes := func() {
		t.Helper()
		for _, n := range []*Node{holder, empty} {
			_, err := n.Audience(ctx, r, large, 0, false)
			wantBusy(t, err, "32 overlaps and audiences")
			if a, err := n.Audience(ctx, r, parse(t, "a AND NOT large"), 0, false); err != nil || a.UsersCount != 10 {
				t.Errorf("%s: %+v, %v", n.options.Self.ID, a, err)
			}
		}
	}
	for _, n := range slices.Repeat([]*Node{holder, empty}, 32) {
		clients.Go(func() { _, _ = n.Audience(ctx, r, large, 0, false) })
	}
	awaitScans(t, holder, "scans_waiting 64")
	wantOnlySmallOnes()

	answer := holder.reader.Handlers()[peers.KindAudience]
	for range 64 { // of further nodes, which fill the rest of the room for such
		clients.Go(func() { _, _ = answer(ctx, []byte(`{"Question":{"Expr":"large"}}`)) })
	}
	awaitScans(t, holder, "scans_waiting 128")
	wantOnlySmallOnes()
}
