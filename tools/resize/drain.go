package resize

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headcount/client"
)

// Drain marks a node as drained, and waits for at most patience until other nodes lead in its place.
func Drain(ctx context.Context, headcount *client.Client, id string, patience time.Duration) error {
	if err := headcount.Drain(ctx, id); err != nil {
		return err
	}
	for end := time.Now().Add(patience); ; time.Sleep(changeLookEvery) {
		status, err := clusterStatus(ctx, headcount)
		if err != nil {
			return fmt.Errorf("%s stays marked as drained, but it is not known whether it is still a leader, see headcount status: %w", id, err)
		}
		left := notHandedOver(status, id)
		if len(left) == 0 {
			return nil
		}
		if !time.Now().Before(end) {
			return fmt.Errorf("%s stays marked as drained, but after %v %s. There may be no other voter, or the others are down, behind, unfit or drained too: "+
				"see headcount status, or run headcount undrain %[1]s", id, patience, strings.Join(left, ", "))
		}
	}
}

// notHandedOver describes the groups that a node leads, and those whose election it may yet win.
func notHandedOver(status client.ClusterStatus, id string) (left []string) {
	check := func(group, leader string, mayWin bool) {
		if leader == id {
			left = append(left, "it still leads "+group)
		} else if leader == "" && mayWin {
			left = append(left, group+" has no leader")
		}
	}
	check("the cluster group", status.Cluster.Leader, true) // also keeps a node that is starting or cut off from vouching for the shards
	alive := nodeOf(status, id).Alive
	for _, s := range status.Shards {
		check(fmt.Sprint("shard ", s.Shard), s.Leader, alive && slices.Contains(s.Voters, id))
	}
	return left
}
