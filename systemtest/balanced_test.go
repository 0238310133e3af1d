package systemtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

const balancedShards = 8

// Five nodes and eight shards are behind deploy/haproxy.cfg. HEADCOUNT_SYSTEMTEST_LINKS says how many
// of the ten links are cut in turn, those of the cluster group's leader first. Then two nodes are killed.
func TestBalancedClusterServesThroughFaults(t *testing.T) {
	harness.Installed(t, "haproxy")
	c := harness.StartWired(t, balancedShards)
	if c == nil {
		return
	}
	base := startBalancer(t, c.Nodes)
	users := usersByShard(t, base)

	links := linksFrom(c.ByID(c.WaitLed(balancedShards).Cluster.Leader), c.Nodes)
	for _, ends := range links[:min(len(links), harness.GetenvInt(t, "HEADCOUNT_SYSTEMTEST_LINKS", 2))] {
		requests := append(userRequests(base, slices.Concat(users...)), countRequest(base, "local"), countRequest(base, "linearizable"))
		// Past the balancer too, whose retries would hide that these two fail.
		for _, n := range ends {
			requests = append(requests, userRequests(n.Base, slices.Concat(users...))...)
		}
		wantServed(t, requests, 5*time.Second, func() { c.CutLink(ends[0], ends[1]) }, func() {
			c.WaitDetour(ends[0], ends[1])
			c.Repair()
		})
	}

	shards := c.WaitLed(balancedShards).Shards
	a, b := shards[0].Voters[0], shards[0].Voters[1]
	var spared []string
	for _, s := range shards {
		if !slices.Contains(s.Voters, a) || !slices.Contains(s.Voters, b) {
			spared = append(spared, users[s.Shard]...)
		}
	}
	freshLookup := func() harness.Request { // counts are older by then
		return harness.Request{Method: http.MethodGet, URL: harness.UserURL(base, spared[rand.IntN(len(spared))]) + "?max_age=5s"}
	}
	wantServed(t, append(userRequests(base, spared), freshLookup), 10*time.Second, func() { c.Kill(c.ByID(a), c.ByID(b)) }, func() {})
}

// startBalancer runs deploy/haproxy.cfg with a server line for each node.
func startBalancer(t *testing.T, nodes []*harness.Node) string {
	file, err := os.ReadFile("../deploy/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	address := harness.Loopback(harness.FreePorts(t, 1))
	config, _, _ := strings.Cut(string(file), "    server n1 ")
	config = strings.NewReplacer("bind :8000", "bind "+address, "maxconn 16000", "maxconn 200", " resolvers docker resolve-prefer ipv4", "").Replace(config)
	for _, n := range nodes {
		config += fmt.Sprintf("    server %s %s\n", n.ID, n.HTTP)
	}
	return harness.StartProxy(t, "haproxy", address, config, "-db", "-f")
}

// linksFrom lists all pairs of nodes, beginning with those that include first.
func linksFrom(first *harness.Node, nodes []*harness.Node) (links [][2]*harness.Node) {
	at := slices.Index(nodes, first)
	nodes = slices.Concat(nodes[at:], nodes[:at])
	for i, a := range nodes {
		for _, b := range nodes[i+1:] {
			links = append(links, [2]*harness.Node{a, b})
		}
	}
	return links
}

// usersByShard writes users until every shard has some. A write's version names its shard.
func usersByShard(t *testing.T, base string) [][]string {
	users := make([][]string, balancedShards)
	for i := 0; slices.ContainsFunc(users, func(of []string) bool { return len(of) < 4 }); i++ {
		id, shard := fmt.Sprint("u", i), 0
		got, err := harness.Send(t.Context(), writeRequest(base, id))
		if err == nil {
			_, err = fmt.Sscanf(got.Header.Get("Headcount-Version"), "%d:", &shard)
		}
		if err != nil {
			t.Fatalf("writing %s: %v, %v", id, got, err)
		}
		users[shard] = append(users[shard], id)
	}
	return users
}

func writeRequest(base, id string) harness.Request {
	return harness.Request{Method: http.MethodPost, URL: base + "/users", Body: fmt.Appendf(nil, `{"ID":%q,"segment":"s%d"}`, id, rand.IntN(100))}
}

// userRequests makes writes and both kinds of lookup, each for any of the users.
func userRequests(base string, users []string) []func() harness.Request {
	user := func() string { return users[rand.IntN(len(users))] }
	return []func() harness.Request{
		func() harness.Request { return writeRequest(base, user()) },
		func() harness.Request {
			return harness.Request{Method: http.MethodGet, URL: harness.UserURL(base, user())}
		},
		func() harness.Request {
			return harness.Request{Method: http.MethodGet, URL: harness.UserURL(base, user()) + "?consistency=linearizable"}
		},
	}
}

func countRequest(base, consistency string) func() harness.Request {
	return func() harness.Request {
		return harness.Request{Method: http.MethodGet, URL: base + "/segments/count?consistency=" + consistency}
	}
}

// wantServed causes a fault under load. No request may fail that is sent from grace after it until
// finish has returned, which is called five seconds later at the earliest. The balancer must find a node
// for every request, also before that.
func wantServed(t *testing.T, requests []func() harness.Request, grace time.Duration, fault, finish func()) {
	t.Helper()
	var strict atomic.Bool
	var early, excused, served atomic.Int64
	var clients sync.WaitGroup
	running, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	for _, next := range slices.Repeat(requests, 2) {
		clients.Go(func() {
			for ; running.Err() == nil; time.Sleep(20 * time.Millisecond) {
				r, counts := next(), strict.Load()
				got, err := harness.Send(t.Context(), r)
				switch failed := err != nil || got.Status >= 300; {
				case failed && (counts || strings.Contains(fmt.Sprint(got), "No server is available")):
					t.Errorf("%s %s: %v, %v", r.Method, r.URL, got, err)
					return
				case failed:
					excused.Add(1)
				case counts:
					served.Add(1)
				default:
					early.Add(1)
				}
			}
		})
	}
	awaitSome := func(replies *atomic.Int64) {
		harness.Eventually(t, 20*time.Second, "requests being served", func() error {
			if n := replies.Load(); n < 200 {
				return fmt.Errorf("only %d were", n)
			}
			return nil
		})
	}
	awaitSome(&early)
	fault()
	time.Sleep(harness.Scaled(grace))
	strict.Store(true)
	time.Sleep(5 * time.Second)
	awaitSome(&served)
	finish()
	t.Logf("%d requests failed in the first %v, and %d were served after that", excused.Load(), grace, served.Load())
}
