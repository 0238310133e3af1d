package topology

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/node/internal/peers"
)

func TestAnOldDocumentIsUpgradedOnceAllNodesAnswer(t *testing.T) {
	for nodes, replicas := range map[int]int{2: 3, 5: 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			others := []string{"n2", "n3", "n4", "n5"}[:nodes-1]
			n := newNode(t)
			n.First.Replicas = 3
			s := n.documentWith(others...)
			s.Version = 0
			n.lead(s)
			must(t, n.Dir.Store(s))
			n.background(func(ctx context.Context) { _ = n.Document.Follow(ctx, func(*cluster.State) {}) })
			n.background(n.upgrade)
			for range 3 {
				for _, id := range others[1:] {
					n.hear(id, peers.Version)
				}
				time.Sleep(peers.ReportEvery)
			}
			if now := n.Document.Newest(); now.Revision != s.Revision {
				t.Fatalf("without n2, the document has become %+v", now)
			}

			eventually(t, "it is upgraded", func() bool {
				for _, id := range others {
					n.hear(id, peers.Version)
				}
				return peers.IsUpgraded(n.Document.Newest())
			})
			now := n.Document.Newest()
			if now.Settings.Replicas != replicas || !slices.Equal(now.Shards[0].Voters, now.NodeIDs()) {
				t.Errorf("it has %d replicas, and the voters %v", now.Settings.Replicas, now.Shards[0].Voters)
			}
		})
	}
}
