package systemtest

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"headcount/internal/secure"
	"headcount/systemtest/internal/harness"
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
			harness.ParallelLight(t)
			certs := secure.Dir(t.TempDir())
			if err := certs.MakeLocal("n1", "n2", "n3", "n4", "n5"); err != nil {
				t.Fatal(err)
			}
			c := harness.NewCluster(t, shape.nodes, harness.Settings{
				Shards: 8, Cluster: map[string]string{"replicas": strconv.Itoa(shape.replicas)},
				LogLevel: "debug", // at which Raft logs every timeout
				Raft:     map[string]string{"heartbeat_timeout": "4s", "election_timeout": "4s", "leader_lease_timeout": "2s"},
				More:     fmt.Sprintf("security: {certs: %q, peer_tls: %q}\n", certs, shape.peerTLS),
			})
			c.StartAll()
			c.WaitReady(c.Nodes...)
			leader := awaitPreferredLeaders(t, c)
			logged := map[*harness.Node]int{}
			for _, n := range c.Nodes {
				logged[n] = len(harness.ReadText(t, n.Log))
			}

			c.Kill(leader)
			for _, n := range c.Running() {
				addUsers(t, n, "a", 200) // of all shards
				harness.Eventually(t, 30*time.Second, "another leader of the cluster group", func() error {
					view, err := harness.GetCluster(t.Context(), n.Base)
					if id := view.Cluster.Leader; err == nil && (id == "" || id == leader.ID) {
						return fmt.Errorf("%s follows %q", n.ID, id)
					}
					return err
				})
			}
			for _, n := range c.Running() {
				waitUsers(t, n, "a", int64(200*(shape.nodes-1)))
				if log := harness.ReadText(t, n.Log)[logged[n]:]; strings.Contains(strings.ToLower(log), "timeout reached") {
					t.Errorf("%s has waited for a timeout:\n%s", n.ID, log)
				}
			}
		})
	}
}

// awaitPreferredLeaders waits until no leadership is about to move, and returns the leader of the cluster group.
func awaitPreferredLeaders(t *testing.T, c *harness.Cluster) (leader *harness.Node) {
	t.Helper()
	harness.Eventually(t, time.Minute, "the preferred leaders leading", func() error {
		for _, n := range c.Nodes {
			view, err := harness.GetCluster(t.Context(), n.Base)
			if err != nil {
				return err
			}
			for _, s := range view.Shards {
				if len(s.Voters) == 0 || s.Leader != s.Voters[0] {
					return fmt.Errorf("%s says that %q leads shard %d", n.ID, s.Leader, s.Shard)
				}
			}
			if leader = c.ByID(view.Cluster.Leader); leader == nil {
				return fmt.Errorf("%s knows no leader of the cluster group", n.ID)
			}
			if got, err := harness.Send(t.Context(), harness.Request{Method: http.MethodGet, URL: n.Base + "/readyz/full"}); err != nil || got.Status != http.StatusOK {
				return fmt.Errorf("%s: %v, %v", n.ID, got, err)
			}
		}
		return nil
	})
	return leader
}

var ageSample = regexp.MustCompile(`headcount_shard_age_seconds\{shard="0"\} (\S+)`)

// Followers may elect another leader at any moment, so a leader ages from their last answers on.
func TestALeaderAgesAsSoonAsItsFollowersAreSilent(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1})
	leader, second, third := votersOfFirstShard(t, c)
	addUsers(t, leader, "a", 1)
	for _, n := range []*harness.Node{second, third} {
		c.Pause(n)
		defer c.Resume(n)
	}
	time.Sleep(100 * time.Millisecond) // for the signals to arrive
	for silent := time.Now(); time.Since(silent) < time.Second; time.Sleep(50 * time.Millisecond) {
		least := time.Since(silent).Seconds()
		got, err := harness.Send(t.Context(), harness.Request{Method: http.MethodGet, URL: leader.Base + "/metrics"})
		sample := ageSample.FindSubmatch(got.Body)
		if err != nil || sample == nil {
			t.Fatalf("%v, %v", got, err)
		}
		if age, err := strconv.ParseFloat(string(sample[1]), 64); err != nil || age < least {
			t.Fatalf("after %.2f s of silence the leader's age is %s s", least, sample[1])
		}
	}
}
