//go:build linux

package harness

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"
)

// WaitPlaced waits until there are so many shards, three replicas of each are spread evenly over these nodes, and
// their disks have no others. It returns the shards.
func WaitPlaced(t testing.TB, nodes []*Node, shards int) (placed []ShardView) {
	t.Helper()
	Eventually(t, 90*time.Second, "the shards being where they should", func() error {
		var held []int
		for _, n := range nodes {
			view, err := GetCluster(t.Context(), n.Base)
			if placed = view.Shards; err != nil || len(placed) != shards {
				return errors.Join(err, fmt.Errorf("%s knows %d shards", n.ID, len(placed)))
			}
			own, err := ownShards(n, nodes, placed)
			if err = errors.Join(err, Ready(n)); err != nil {
				return err
			}
			held = append(held, own)
		}
		if slices.Max(held) > slices.Min(held)+1 {
			return fmt.Errorf("the nodes hold %v", held)
		}
		return nil
	})
	return placed
}

// WaitLed waits until the shards are placed and have their preferred leaders.
func (c *Cluster) WaitLed(shards int) (view ClusterView) {
	c.T.Helper()
	WaitPlaced(c.T, c.Nodes, shards)
	Eventually(c.T, time.Minute, "the preferred leaders leading", func() (err error) {
		view, err = GetCluster(c.T.Context(), c.Nodes[0].Base)
		if view.Cluster.Leader == "" || slices.ContainsFunc(view.Shards, func(s ShardView) bool { return s.Leader != s.Voters[0] }) {
			return errors.Join(err, fmt.Errorf("%+v", view))
		}
		return err
	})
	return view
}

// Converged says what is under way or broken. It returns nil when the nodes are members, agree on where so many
// shards are, hold equal numbers of them and nothing else, and find every shard at full strength.
func Converged(t testing.TB, nodes []*Node, shards int) error {
	var first []ShardView
	var held []int
	for i, n := range nodes {
		view, err := GetCluster(t.Context(), n.Base)
		if err != nil || len(view.Shards) != shards {
			return errors.Join(err, fmt.Errorf("%s knows %d shards, want %d", n.ID, len(view.Shards), shards))
		}
		for _, listed := range view.Nodes {
			if listed.State != "member" {
				return fmt.Errorf("%s lists %s as %s", n.ID, listed.ID, listed.State)
			}
		}
		if i == 0 {
			first = view.Shards
		}
		if !slices.EqualFunc(first, view.Shards, func(a, b ShardView) bool { return slices.Equal(a.Voters, b.Voters) }) {
			return fmt.Errorf("%s and %s differ on where the shards are", nodes[0].ID, n.ID)
		}
		own, err := ownShards(n, nodes, view.Shards)
		if err != nil {
			return err
		}
		if err := WantReply(http.MethodGet, n.Base+"/readyz/full", "", http.StatusOK, ""); err != nil {
			return err
		}
		held = append(held, own)
	}
	if slices.Max(held) > slices.Min(held)+1 {
		return fmt.Errorf("the nodes hold %v shards", held)
	}
	return nil
}

func ownShards(n *Node, nodes []*Node, placed []ShardView) (own int, _ error) {
	for _, s := range placed {
		voters := slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !slices.Contains(s.Voters, n.ID) })
		onDisk := LastFile(n.Data, "groups", fmt.Sprint("shard-", s.Shard)) != ""
		if s.New || len(s.Arriving)+len(s.Departing) > 0 || len(voters) != 3 || len(s.Voters) != 3 || onDisk != slices.Contains(voters, n) {
			return 0, fmt.Errorf("%s has %+v; on its disk: %v", n.ID, s, onDisk)
		}
		if onDisk {
			own++
		}
	}
	return own, nil
}
