package systemtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/pg/pglocal/pgproxy"
	"headcount/systemtest/internal/disk"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// chaos is a cluster to which everything happens that networks, disks, clocks and operators do,
// one after the other and at the same time. Nothing may get lost, no reader may see what was
// never true, and a broken minority may not stop the others.
type chaos struct {
	*harness.Cluster
	program   string // with a clock that can be wrong
	rng       *rand.Rand
	network   *netns.Network // nil: no faults of the network
	disks     map[*harness.Node]*disk.Disk
	load      *workload.Load
	histories *workload.Histories
	counts    *workload.CountWatch
	lists     *workload.ListWatch // nil: there is no database
	database  *postgres.Own
	churn     *workload.Churn // nil: nothing is watched
	reader    *follow.Reader
	receiver  *follow.Receiver
	began     time.Time
	length    time.Duration

	busy    map[*harness.Node]bool // the nodes that have a fault or are down
	guest   *harness.Node          // joins and leaves
	leaving bool                   // the guest was asked to leave

	made                   map[string]int
	splits, progressChecks int
	backups                int // that are intact
	slowestRecovery        time.Duration
}

// TestChaos makes rounds of faults for HEADCOUNT_SYSTEMTEST_CHAOS, and one at least.
func TestChaos(t *testing.T) {
	length, err := time.ParseDuration(harness.Getenv("HEADCOUNT_SYSTEMTEST_CHAOS", "0s"))
	if err != nil {
		t.Fatal(err)
	}
	inside, err := harness.InNamespaces(t)
	if err != nil {
		testenv.LeaveOut(t, "cuts, loss and delay, full disks and power loss", err)
	} else if !inside {
		return
	}
	c := newChaos(t, chaosSeed(t), inside)
	wanted := harness.Getenv("HEADCOUNT_SYSTEMTEST_CHAOS_KINDS", "")
	kinds := c.kinds(wanted)
	c.began, c.length = time.Now(), length
	defer c.logTotals()
	for {
		c.rng.Shuffle(len(kinds), func(a, b int) { kinds[a], kinds[b] = kinds[b], kinds[a] })
		c.round(kinds)
		if time.Since(c.began) >= length {
			break
		}
		c.check("")
	}
	if wanted == "" {
		c.wantEveryEvent()
	}
	c.check(c.Settings.PostgresURL)
	c.lists.Finish()
	c.load.Finish()
	c.WantNothingRaisedByLists()
	if wanted == "" {
		c.wantUpkeep()
	}
}

// calm is how long the clients have the cluster for themselves after each round of faults.
const calm = 5 * time.Second

// round makes a fault of each kind. Some begin before others have ended.
func (c *chaos) round(kinds []chaosKind) {
	var underWay []func()
	end := func(left int) {
		for len(underWay) > left {
			i := c.rng.IntN(len(underWay))
			underWay[i]()
			underWay = slices.Delete(underWay, i, i+1)
		}
	}
	for _, kind := range kinds {
		if kind.alone {
			end(0)
		}
		c.T.Logf("%s: %s begins", time.Now().Format(harness.TimeOfDay), kind.name)
		stop := kind.begin()
		if stop == nil {
			continue
		}
		c.made[kind.name]++
		underWay = append(underWay, func() {
			c.T.Logf("%s: %s ends", time.Now().Format(harness.TimeOfDay), kind.name)
			stop()
		})
		c.moment(4 * time.Second)
		if kind.alone {
			end(0)
		}
		end(c.rng.IntN(3))
		c.revive()
	}
	end(0)
	c.waitWell()
	time.Sleep(calm)
}

func chaosSeed(t *testing.T) uint64 {
	seed, err := strconv.ParseUint(harness.Getenv("HEADCOUNT_SYSTEMTEST_CHAOS_SEED", "1"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("seed %d", seed)
	return seed
}

// chaosShards has odd seeds take enough shards for the nodes to use their journals: four replicas on each.
func chaosShards(seed uint64, nodes int) int {
	if seed%2 == 0 {
		return 2
	}
	return (4*nodes + 2) / 3
}

func newChaos(t *testing.T, seed uint64, inside bool) *chaos {
	c := &chaos{
		rng: rand.New(rand.NewPCG(seed, 0)), disks: map[*harness.Node]*disk.Disk{},
		busy: map[*harness.Node]bool{}, made: map[string]int{},
	}
	if inside {
		var err error
		if c.network, err = netns.New(t); err != nil {
			t.Fatal(err)
		}
	}
	c.database = postgres.StartOwn(t)
	database, host := c.database.Database, "127.0.0.1"
	if inside {
		database, host = c.reachFromHosts(t, database), c.network.Hosts[0].Address
	}
	c.receiver = follow.StartReceiver(t, host, seed, workload.ChurnSegments...)
	const nodes = 5
	c.Cluster = harness.NewCluster(t, 0, harness.Settings{
		Shards: chaosShards(seed, nodes), PostgresURL: database, TickSchedule: "@every " + chaosTickEvery.String(),
		Cluster:  map[string]string{"split_at": "off", "purge_within": chaosPurgeWithin}, // the run counts the splits that it asks for
		Postgres: map[string]string{"window_bytes_max": "1MiB", "check_every": "1s"},     // or snapshots would grow with the length of the run
		Raft:     map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "64KiB"},
		More:     follow.Allowed + c.receiver.Section,
	})
	c.KeepLogs("chaos")
	c.program = harness.BuildWithClock(t)
	t.Setenv("NO_PROXY", "*") // the webhook and the reader do not use loopback
	for range nodes {
		c.addNode()
	}
	c.StartAll()
	c.WaitReady(c.Nodes...)
	c.load = workload.Start(t, harness.Bases(c.Nodes), workload.Options{
		Writers: 8, Writes: 1000, PerSecond: 4000, BucketSeconds: 60, Seed: seed, AcknowledgeMax: 5 * time.Minute,
	})
	c.histories = workload.StartHistories(c.load, seed)
	t.Cleanup(c.histories.Stop)
	c.counts = workload.WatchCounts(c.load, c.Nodes)
	c.lists = workload.WatchLists(t, c.Nodes)
	c.lists.KeepExcluding(c.load)
	c.followFeed(seed)
	return c
}

// reachFromHosts returns the URL under which the nodes find PostgreSQL, which listens on loopback.
func (c *chaos) reachFromHosts(t *testing.T, databaseURL string) string {
	address, err := url.Parse(databaseURL)
	if err != nil {
		t.Fatal(err)
	}
	proxy, err := pgproxy.Listen(c.network.Hosts[0].Address+":0", address.Host)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.Close)
	address.Host = proxy.Address()
	return address.String()
}

// AddNode lays out a node with a host, a disk and a clock of its own.
func (c *chaos) addNode() *harness.Node {
	c.T.Helper()
	var n *harness.Node
	if c.network == nil {
		n = c.Cluster.AddNode()
	} else {
		host, err := c.network.AddHost()
		if err != nil {
			c.T.Fatal(err)
		}
		// First, since what is made last is taken away first, and the node comes before its disk.
		d, err := disk.New(c.T, filepath.Join(c.Dir, fmt.Sprintf("disk%d", host.Number)))
		n = c.AddNodeAt(host.Address, 8000)
		n.Host = host
		if err != nil {
			testenv.LeaveOut(c.T, "full disks and power loss", err)
		} else {
			c.disks[n] = d
			n.Data = filepath.Join(d.Dir, "data") // beside lost+found
		}
	}
	c.GiveClock(n, c.program)
	return n
}

// members are all nodes but a guest that has left.
func (c *chaos) members() []*harness.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n.Process == nil })
}

func (c *chaos) moment(most time.Duration) { time.Sleep(time.Duration(c.rng.Int64N(int64(most)))) }

// revive starts nodes that have ended, as a service manager does: with a full or a damaged disk
// that is what they should do.
func (c *chaos) revive() {
	for _, n := range c.members() {
		if !n.Process.Running() && !c.busy[n] {
			log, _ := os.ReadFile(n.Log)
			if err := harness.Complaint(log); err != nil {
				c.T.Fatalf("%s: %v", n.ID, err)
			}
			c.T.Logf("%s had ended by itself: %s", n.ID, harness.LastLines(log, 1))
			time.Sleep(500 * time.Millisecond)
			c.run(n)
		}
	}
}

func (c *chaos) run(n *harness.Node) {
	if n == c.guest {
		c.Start(n, "--join", c.Nodes[0].Peer)
	} else {
		c.Start(n)
	}
}

// check waits until everything is well again, pauses the clients, and compares all nodes with
// the model, and all histories with what may be.
func (c *chaos) check(databaseURL string) {
	c.T.Helper()
	c.settle()
	if c.Settings.PostgresURL != "" {
		c.awaitCheckOfCopy()
		c.lists.AwaitLists()
		c.WantNothingRaisedByLists()
	}
	c.load.Pause()
	defer c.load.Resume()
	if err := c.load.Failure(); err != nil {
		c.T.Fatal(err)
	}
	workload.Verify(c.T, c.members(), c.load.Model(), 60, databaseURL)
	if c.histories != nil {
		c.histories.Check(c.T)
	}
	if c.churn != nil {
		c.checkFeed()
	}
	if c.T.Failed() {
		c.T.FailNow()
	}
	c.endProbations()
	c.waitFindingsEnd()
	c.T.Logf("all is well after %d acknowledged writes", c.load.Acknowledged())
}

// waitFindingsEnd waits until nothing needs attention but what the run leaves behind: damaged files, and its small disks.
func (c *chaos) waitFindingsEnd() {
	c.T.Helper()
	isLeft := func(f finding.Finding) bool {
		return f.Severity == finding.Info || f.Code == finding.ReplicaDamaged || f.Code == finding.DiskLow
	}
	harness.Eventually(c.T, 90*time.Second, "the findings of the faults ending", func() error {
		for _, n := range c.members() {
			if list, err := harness.FindingsOf(n); err != nil {
				return err
			} else if list = slices.DeleteFunc(list, isLeft); len(list) > 0 {
				return fmt.Errorf("%s shows %#v", n.ID, list)
			}
		}
		return nil
	})
}

// settle waits until the guest has left, splits and moves are over, and every replica is whole.
func (c *chaos) settle() {
	c.T.Helper()
	c.waitWell()
	wait := func(what string, check func() error) {
		c.T.Helper()
		harness.WaitConverging(c.T, what, func() error { c.revive(); return check() })
	}
	if c.guest != nil && c.guest.Process != nil {
		wait(c.guest.ID+" leaving", c.leave)
	}
	if c.Shards() < c.shardsWanted() {
		wait("a split being accepted", c.askForShards)
	}
	wait("the replicas converging", func() error { return harness.Converged(c.T, c.members(), c.shardsWanted()) })
}

// waitWell waits until all members that stay are ready, and starts those that end by themselves.
func (c *chaos) waitWell() {
	c.T.Helper()
	harness.Eventually(c.T, 90*time.Second, "all nodes being ready", func() error {
		c.revive()
		var err error
		for _, n := range c.members() {
			if why := harness.Ready(n); why != nil && (n != c.guest || !c.leaving) {
				err = errors.Join(err, fmt.Errorf("%s: %w", n.ID, why))
			}
		}
		return err
	})
}
