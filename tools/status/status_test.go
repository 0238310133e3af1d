package status_test

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/client/clienttest"
	"headcount/tools/status"
)

func show(t *testing.T, server *clienttest.Server) string {
	t.Helper()
	headcount, err := client.New(client.Options{}, server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	var out bytes.Buffer
	if _, err := status.Write(t.Context(), headcount, false, &out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestStatusIsAPageOfTables(t *testing.T) {
	const want = `Nothing needs attention.

cluster headcount (incarnation 5f0c): 2 shards; expiries are rounded up to 1m0s; n1 leads the cluster group; answered by n1

NODE  STATE    ALIVE  RELEASE  VERSION  HTTP            PEER            GOSSIP          CLOCK
n1    member   yes    v1.2.0   2        127.0.0.1:8000  127.0.0.1:8010  127.0.0.1:8020  +0 ms
n2    joining  NO     -        -        127.0.0.1:8001  127.0.0.1:8011  127.0.0.1:8021  -

SHARD  LEADER  TERM  INDEX  MEMBERSHIPS  SEGMENTS  REPLICAS (LAG)                      DIGESTS  WATERMARK             OUTBOX ROWS
0      n1      3     123    1000         3         n1 (0) n2 (MISSING)                 -        2022-06-14 12:23:00Z  7
1      n2      4     89     499          2         n1 (1) n3 (not heard) n2 (MISSING)  -        2022-06-14 12:23:00Z  9
shard 1 is being made and is preparing to split and is being copied to n3 and leaves n1

tick: schedule "0 0 * * *" in UTC, last 2022-06-14 00:00:00Z, next 2022-06-15 00:00:00Z
postgres: does NOT receive writes; waiting in the outbox: 16 rows, 6144 bytes, oldest 2.5 s; since it started, n1 has copied 12345 rows and quarantined 0
postgres: shard 1 waits: connection refused

The incarnation is the cluster's random ID. VERSION is the protocol version. Memberships that expired by the WATERMARK have
been freed. The outbox holds writes on their way to PostgreSQL. For the other words, see headcount status --help.
`
	if got := show(t, clienttest.New(t)); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestStatusShowsWhatIsWrong(t *testing.T) {
	server := clienttest.New(t)
	sick := client.ClusterStatus{
		Cluster: client.ClusterSettings{Shards: 1},
		Shards: []client.ShardStatus{{OutboxRows: 1, Replicas: []client.ReplicaStatus{
			{Node: "n1", Role: "follower", Index: 5, Digest: "aa"},
			{Node: "n2", Role: "follower", Index: 5, Digest: "bb"},
		}}},
		Postgres: client.PostgresStatus{Configured: true},
	}
	server.SetCluster(sick)
	page := show(t, server)
	for _, sign := range []string{"1 shard; ", "NOBODY leads the cluster group", "1 row, 0 bytes", "DIFFER", "postgres: does NOT receive writes", "shard 0 waits: it has no leader", "never"} {
		if !strings.Contains(page, sign) {
			t.Errorf("%q is missing in:\n%s", sign, page)
		}
	}

	sick.Shards[0].Replicas[1].Digest = "aa"
	sick.Postgres.Configured = false
	server.SetCluster(sick)
	page = show(t, server)
	for _, sign := range []string{"agree", "postgres: not configured"} {
		if !strings.Contains(page, sign) {
			t.Errorf("%q is missing in:\n%s", sign, page)
		}
	}
}

// A replica that has restarted applies nothing until its shard has a leader.
func TestStatusShowsNoZerosForWhatIsNotKnown(t *testing.T) {
	server := clienttest.New(t)
	server.SetCluster(client.ClusterStatus{Cluster: client.ClusterSettings{Shards: 1}, Shards: []client.ShardStatus{{Replicas: []client.ReplicaStatus{{Node: "n3", Role: "candidate"}}}}})
	if got := strings.Join(strings.Fields(show(t, server)), " "); !strings.Contains(got, "NOBODY - - - - n3") {
		t.Error(got)
	}
}

func TestStatusSaysWhenTheCopyWillHaveCaughtUp(t *testing.T) {
	server := clienttest.New(t)
	for want, c := range map[string]client.CopyStatus{
		"keeps up": {State: "current"},
		"will have caught up in about 13 minutes: 5000 rows/s are written, 90000 copied": {
			State: "catching-up", WrittenPerSecond: 5000, CopiedPerSecond: 90_000, CatchUpSeconds: 789,
		},
		"is falling further behind: 9 rows/s are written, 0 copied": {State: "falling-behind", WrittenPerSecond: 9},
		"is falling further behind: 9 rows/s are written, 0 copied\npostgres: 88% of the rows written to PostgreSQL only move an expiry by less than an hour": {
			State: "falling-behind", WrittenPerSecond: 9, AvoidablePerSecond: 8,
		},
		"is behind, and there is no estimate": {State: "behind"},
	} {
		server.SetCluster(client.ClusterStatus{
			Cluster: client.ClusterSettings{Shards: 1}, Postgres: client.PostgresStatus{Configured: true}, Copy: c,
			Shards: []client.ShardStatus{{Shard: 1, Leader: "n1", PostgresWait: "shard 0 must first copy"}},
		})
		page := show(t, server)
		for _, sign := range []string{"postgres: receives writes", "postgres: the copy " + want, "shard 1 waits: shard 0 must first copy"} {
			if !strings.Contains(page, sign) {
				t.Errorf("%q is missing in:\n%s", sign, page)
			}
		}
	}
}

func TestStatusEndsInTime(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts in the kernel, and that is all
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	headcount, err := client.New(client.Options{}, "http://"+silent.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := status.Write(ctx, headcount, false, &bytes.Buffer{}); err == nil {
		t.Error("a node that says nothing has a status")
	}
}
