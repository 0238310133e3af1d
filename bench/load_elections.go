package main

import (
	"context"
	"fmt"

	"headcount/bench/local"
	"headcount/client"
	"headcount/tools/dial"
)

// leaders is who leads in a cluster at one moment.
type leaders struct {
	cluster string                     // of the cluster group, whose term no node tells
	shards  map[int]client.ShardStatus // by the node that knows the latest term
}

func askLeaders(ctx context.Context, as dial.Credentials, addresses []string) (leaders, error) {
	found := leaders{shards: map[int]client.ShardStatus{}}
	for _, address := range addresses {
		node, err := as.Dial(local.URL(address), client.Options{RetriesMax: 3})
		if err != nil {
			return found, err
		}
		status, err := node.Cluster(ctx)
		node.Close()
		if err != nil {
			return found, fmt.Errorf("asking %s who leads: %w", address, err)
		}
		if status.Cluster.Leader != "" {
			found.cluster = status.Cluster.Leader
		}
		for _, s := range status.Shards {
			if s.Leader != "" && s.Term > found.shards[s.Shard].Term {
				found.shards[s.Shard] = s
			}
		}
	}
	return found, nil
}

// electionsSince counts the terms that have begun in the shards that had a leader before, and one more if
// another node leads the cluster group. It leaves out a shard's planned transfer to its preferred leader.
func (now leaders) electionsSince(before leaders) (elections uint64) {
	if now.cluster != before.cluster {
		elections++
	}
	for number, was := range before.shards {
		is, led := now.shards[number]
		switch {
		case !led:
			elections++
		case is.Term > was.Term && len(is.Voters) > 0 && was.Leader != is.Voters[0] && is.Leader == is.Voters[0]:
			elections += is.Term - was.Term - 1
		case is.Term > was.Term:
			elections += is.Term - was.Term
		}
	}
	return elections
}
