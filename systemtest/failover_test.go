package systemtest

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"headcount/secure"
)

// Every group of a killed node gets a new leader, busy or idle, and no follower waits for its timeout.
func TestAKilledLeaderIsReplacedWithoutTheTimeout(t *testing.T) {
	for name, shape := range map[string]struct {
		nodes, replicas int
		peerTLS         string
	}{
		"three nodes":          {3, 3, "off"},
		"five voters with TLS": {5, 5, "require"},
	} {
		t.Run(name, func(t *testing.T) {
			parallelLight(t)
			certs := secure.Dir(t.TempDir())
			if err := certs.MakeLocal("n1", "n2", "n3", "n4", "n5"); err != nil {
				t.Fatal(err)
			}
			c := newCluster(t, shape.nodes, settings{
				shards: 8, cluster: map[string]string{"replicas": strconv.Itoa(shape.replicas)},
				raft: map[string]string{"heartbeat_timeout": "4s", "election_timeout": "4s", "leader_lease_timeout": "2s"},
				more: fmt.Sprintf("security: {certs: %q, peer_tls: %q}\n", certs, shape.peerTLS),
			})
			c.startAll()
			c.waitReady(c.nodes...)
			leader := awaitPreferredLeaders(t, c)
			logged := map[*node]int{}
			for _, n := range c.nodes {
				logged[n] = len(readText(t, n.log))
			}

			c.kill(leader)
			for _, n := range c.running() {
				addUsers(t, n, "a", 200) // of all shards
				eventually(t, 30*time.Second, "another leader of the cluster group", func() error {
					view, err := getCluster(t.Context(), n.base)
					if id := view.Cluster.Leader; err == nil && (id == "" || id == leader.id) {
						return fmt.Errorf("%s follows %q", n.id, id)
					}
					return err
				})
			}
			for _, n := range c.running() {
				waitUsers(t, n, "a", int64(200*(shape.nodes-1)))
				if log := readText(t, n.log)[logged[n]:]; strings.Contains(strings.ToLower(log), "timeout reached") {
					t.Errorf("%s has waited for a timeout:\n%s", n.id, log)
				}
			}
		})
	}
}

// awaitPreferredLeaders waits until no leadership is about to move, and returns the leader of the cluster group.
func awaitPreferredLeaders(t *testing.T, c *cluster) (leader *node) {
	t.Helper()
	eventually(t, time.Minute, "the preferred leaders leading", func() error {
		for _, n := range c.nodes {
			view, err := getCluster(t.Context(), n.base)
			if err != nil {
				return err
			}
			for _, s := range view.Shards {
				if len(s.Voters) == 0 || s.Leader != s.Voters[0] {
					return fmt.Errorf("%s says that %q leads shard %d", n.id, s.Leader, s.Shard)
				}
			}
			if leader = c.byID(view.Cluster.Leader); leader == nil {
				return fmt.Errorf("%s knows no leader of the cluster group", n.id)
			}
			if got, err := send(t.Context(), request{method: http.MethodGet, url: n.base + "/readyz/full"}); err != nil || got.status != http.StatusOK {
				return fmt.Errorf("%s: %v, %v", n.id, got, err)
			}
		}
		return nil
	})
	return leader
}

var ageSample = regexp.MustCompile(`headcount_shard_age_seconds\{shard="0"\} (\S+)`)

// Followers may elect another leader at any moment, so a leader ages from their last answers on.
func TestALeaderAgesAsSoonAsItsFollowersAreSilent(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{shards: 1})
	leader, second, third := votersOfFirstShard(t, c)
	addUsers(t, leader, "a", 1)
	for _, n := range []*node{second, third} {
		c.pause(n)
		defer c.resume(n)
	}
	time.Sleep(100 * time.Millisecond) // for the signals to arrive
	for silent := time.Now(); time.Since(silent) < time.Second; time.Sleep(50 * time.Millisecond) {
		least := time.Since(silent).Seconds()
		got, err := send(t.Context(), request{method: http.MethodGet, url: leader.base + "/metrics"})
		sample := ageSample.FindSubmatch(got.body)
		if err != nil || sample == nil {
			t.Fatalf("%v, %v", got, err)
		}
		if age, err := strconv.ParseFloat(string(sample[1]), 64); err != nil || age < least {
			t.Fatalf("after %.2f s of silence the leader's age is %s s", least, sample[1])
		}
	}
}
