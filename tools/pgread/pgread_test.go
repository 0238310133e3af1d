package pgread

import (
	"testing"

	"headcount/client"
)

func TestWhenPostgreSQLHasWhatAShardHad(t *testing.T) {
	replicas := func(n1, n2 uint64) []client.ReplicaStatus {
		return []client.ReplicaStatus{{Node: "n1", Index: n1}, {Node: "n2", Index: n2}}
	}
	then := client.ClusterStatus{Shards: []client.ShardStatus{{Leader: "n1", Replicas: replicas(9, 10)}}}
	for name, c := range map[string]struct {
		now  client.ShardStatus
		want bool
	}{
		"the outbox is empty":            {client.ShardStatus{Leader: "n1", Replicas: replicas(10, 10)}, true},
		"only later rows wait":           {client.ShardStatus{Leader: "n1", Replicas: replicas(12, 12), OutboxRows: 2, PostgresIndex: 10}, true},
		"earlier rows wait":              {client.ShardStatus{Leader: "n1", Replicas: replicas(12, 12), OutboxRows: 3, PostgresIndex: 9}, false},
		"the leader's report is too old": {client.ShardStatus{Leader: "n1", Replicas: replicas(9, 10)}, false},
		"there is no leader":             {client.ShardStatus{Replicas: replicas(10, 10)}, false},
	} {
		if got := copied(nil, then, client.ClusterStatus{Shards: []client.ShardStatus{c.now}}); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestAVersionCountsAlthoughTheStatusIsOlder(t *testing.T) {
	old := client.ClusterStatus{Shards: []client.ShardStatus{{Leader: "n1", Replicas: []client.ReplicaStatus{{Node: "n1", Index: 10}}}}}
	for text, want := range map[string]bool{"0:10": true, "0:11": false, "0:10,1:1": false} {
		if v, err := client.ParseVersion(text); err != nil || copied(v, old, old) != want {
			t.Errorf("%s: not %t (%v)", text, want, err)
		}
	}
}
