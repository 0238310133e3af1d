package status_test

import (
	"strings"
	"testing"

	"headcount/client"
	"headcount/client/clienttest"
)

func TestStatusShowsFindingsFirstAndOnce(t *testing.T) {
	server := clienttest.New(t)
	sick := client.ClusterStatus{
		Cluster: client.ClusterSettings{Name: "c", Incarnation: "5f0c", Shards: 1},
		Findings: []client.Finding{
			{Code: "segments-full", Severity: "critical", Shards: []int{0, 2}, Since: 60, Message: "no room", Advice: "raise it", Dismissible: true},
			{Code: "node-not-ready", Severity: "warning", Node: "n1", Shards: []int{1}, Since: 120, Message: "it replays", Advice: "wait"},
			{Code: "postgres-failing", Severity: "warning", Since: 60, Message: "the error is: refused", Advice: "start it"},
			{Code: "changes-late", Severity: "warning", Since: 60, Message: "the feed waits", Advice: "none", Cause: "postgres-failing"},
			{Code: "request-panicked", Severity: "warning", Node: "n2", Since: 60, Latest: 180, Message: "a bug", Advice: "report it", Dismissible: true},
			{Code: "releases-differ", Severity: "info", Since: 60, Message: "two releases", Advice: "upgrade"},
		},
		Shards:   []client.ShardStatus{{Leader: "n1", PostgresFailure: "refused"}},
		Copy:     client.CopyStatus{State: "behind", OutboxUsed: 0.259, OutboxFullSeconds: 7200},
		Warnings: []string{"no room: raise it"}, Placement: []string{"two releases: upgrade"},
		Nodes: []client.NodeStatus{
			{ID: "n1", NotReady: []string{"it replays"}}, {ID: "n2", NotReady: []string{"it is stopping"}, Warnings: []string{"a bug: report it"}},
		},
	}
	server.SetCluster(sick)
	const want = `Needs attention: segments-full, node-not-ready, postgres-failing, request-panicked

CRITICAL segments-full: shards 0 2, since 1970-01-01 00:01:00Z
  no room
  what to do: raise it
  to hide it: headcount dismiss segments-full

WARNING node-not-ready: node n1, shard 1, since 1970-01-01 00:02:00Z
  it replays
  what to do: wait

WARNING postgres-failing: the cluster, since 1970-01-01 00:01:00Z
  the error is: refused
  what to do: start it
  as a result (changes-late): the feed waits

WARNING request-panicked: node n2, since 1970-01-01 00:01:00Z, last at 1970-01-01 00:03:00Z
  a bug
  what to do: report it
  to hide it: headcount dismiss request-panicked --node n2

INFO releases-differ: the cluster, since 1970-01-01 00:01:00Z
  two releases
  what to do: upgrade

cluster c `
	page, messages := show(t, server), []string{"no room", "it replays", "a bug", "two releases", "n2 is not ready: it is stopping", "refused", "is 25% full, and an outbox or the disks will be full in about 2 hours"}
	if !strings.HasPrefix(page, want) {
		t.Errorf("got:\n%s\nwant at its beginning:\n%s", page, want)
	}
	wantEachOnce(t, page, messages)
}

func wantEachOnce(t *testing.T, page string, messages []string) {
	t.Helper()
	for _, message := range messages {
		if n := strings.Count(page, message); n != 1 {
			t.Errorf("%q occurs %d times in:\n%s", message, n, page)
		}
	}
}

func TestStatusShowsTheReplicasOfADeadNodeAsMissing(t *testing.T) {
	server := clienttest.New(t)
	live := []client.ReplicaStatus{{Node: "n1", Index: 5, Digest: "aa"}}
	server.SetCluster(client.ClusterStatus{
		Nodes: []client.NodeStatus{{ID: "n1", Alive: true}, {ID: "n2", Alive: true}, {ID: "n3"}},
		Shards: []client.ShardStatus{
			{Shard: 0, Voters: []string{"n1", "n3"}, Replicas: live},
			{Shard: 1, Voters: []string{"n1", "n3"}, Replicas: append(live, client.ReplicaStatus{Node: "n3", Index: 5, Digest: "aa"})}, // its last report
			{Shard: 2, Replicas: live}, // no placement
			{Shard: 3, Voters: []string{"n1", "n2"}, Replicas: append(live, client.ReplicaStatus{Node: "n2", Role: "nonvoter", Lag: 5})},
		},
	})
	page := strings.Join(strings.Fields(show(t, server)), " ")
	if strings.Count(page, "n1 (0) n3 (MISSING) -") != 3 || !strings.Contains(page, "n1 (0) n2 (5, nonvoter) -") {
		t.Error(page)
	}
}
