package local

import (
	"context"
	"errors"
	"fmt"
	"time"

	"headcount/client"
)

// AwaitSteady waits until all nodes are ready and agree on who leads the first shard, and have
// done so for a while. It returns the leader.
func (c *Cluster) AwaitSteady(ctx context.Context, while time.Duration) (leader string, err error) {
	clients := make([]*client.Client, c.options.Nodes)
	for i, url := range c.URLs() {
		if clients[i], err = c.As.Dial(url, client.Options{AttemptTimeout: statusTimeout}); err != nil {
			return "", err
		}
		defer clients[i].Close()
	}
	since := time.Now()
	for {
		now, err := agreedLeader(ctx, clients)
		if err != nil || now != leader {
			leader, since = now, time.Now()
		}
		if leader != "" && time.Since(since) >= while {
			return leader, nil
		}
		if err := c.Failed(); err != nil {
			return "", err
		}
		select {
		case <-time.After(lookEvery):
		case <-ctx.Done():
			return "", fmt.Errorf("waiting until the cluster is steady: %w (last: %w)", ctx.Err(), err)
		}
	}
}

// agreedLeader is the first shard's leader by all nodes that list that shard, if all are ready.
func agreedLeader(ctx context.Context, clients []*client.Client) (leader string, err error) {
	for _, node := range clients {
		if err := node.Ready(ctx); err != nil {
			return "", err
		}
		status, err := node.Cluster(ctx)
		if err != nil {
			return "", err
		}
		if len(status.Shards) == 0 || status.Shards[0].Shard != 0 {
			continue
		}
		named := status.Shards[0].Leader
		if named == "" || leader != "" && named != leader {
			return "", errors.New("the nodes do not agree on the leader")
		}
		leader = named
	}
	return leader, nil
}
