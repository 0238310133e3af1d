package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"headcount/fsm"
	"headcount/internal/listing"
	"headcount/internal/testenv"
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
	testenv.Slow(t)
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

// lagWhenAskedFirst has a follower lack the index of each lookup for which it is asked before the leader.
func lagWhenAskedFirst(t *testing.T, n *Node, refusals *atomic.Int32) {
	answer := n.reader.Handlers()[peers.KindUser]
	n.peers.Handle(peers.KindUser, func(ctx context.Context, payload []byte) ([]byte, error) {
		var request struct{ Follower string }
		if err := codec.NewDecoderBytes(payload, new(codec.MsgpackHandle)).Decode(&request); err != nil {
			t.Error(err)
		}
		if request.Follower == n.options.Self.ID {
			refusals.Add(1)
			payload = packed(map[string]any{"Index": 1000000, "Follower": request.Follower})
		}
		return answer(ctx, payload)
	})
}

// Two nodes hold the shard. Of the other two, one asks the follower first.
func TestReadsAtAFollower(t *testing.T) {
	c := newTestCluster(t, 4, 1)
	c.replicas = 2
	c.startAll()
	c.upload(c.nodes["n1"], "a", 20)
	var askers []*Node
	for id, n := range c.nodes {
		c.count(id, "a")
		if !n.shards.Core().Placed[0].IsOn(id) {
			askers = append(askers, n)
		}
	}
	for i := 1; i < 20; i++ {
		n, id := askers[i%2], fmt.Append(nil, "a-", i)
		mustWriteAll(t, n, []fsm.Record{{Op: fsm.OpErase, ID: id}})
		hedged := n.reader.Hedged()
		_, healthy := n.shards.Core().Shards[0].Ranked()
		if held, _ := n.User(Read{}, id); len(held) > 0 && healthy == 2 && n.reader.Hedged() == hedged {
			t.Errorf("%s shows a user whom it has just erased", n.options.Self.ID)
		}
	}

	var refusals atomic.Int32
	wantAnswers := func(what string) {
		var err error
		eventually(t, what, func() bool {
			refusals.Store(0)
			for _, n := range askers {
				var held []fsm.Membership
				if held, err = n.User(Read{}, []byte("a-0")); len(held) != 1 {
					return false
				}
			}
			return refusals.Load() == 1
		}, func() any { return err })
	}
	for _, n := range c.nodes {
		lagWhenAskedFirst(t, n, &refusals)
	}
	wantAnswers("a read that the follower refuses is answered")
	leader, _ := askers[0].shards.Core().Shards[0].Leader()
	c.nodes[leader].peers.Transport.Handle(peers.KindUser, nil)
	wantAnswers("the follower is asked again if the leader refuses too")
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
		clients.Go(func() { _, _ = answer(ctx, question(map[string]any{"Expr": "large"})) })
	}
	awaitScans(t, holder, "scans_waiting 128")
	wantOnlySmallOnes()
}
