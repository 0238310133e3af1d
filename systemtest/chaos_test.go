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
	"headcount/pglocal/pgproxy"
)

// chaos is a cluster to which everything happens that networks, disks, clocks and operators do,
// one after the other and at the same time. Nothing may get lost, no reader may see what was
// never true, and a broken minority may not stop the others.
type chaos struct {
	*cluster
	program   string // with a clock that can be wrong
	rng       *rand.Rand
	network   *network // nil: no faults of the network
	disks     map[*node]*disk
	load      *load
	histories *histories
	counts    *countWatch
	began     time.Time
	length    time.Duration

	busy    map[*node]bool // something happens to it, or it is down
	guest   *node          // joins and leaves
	leaving bool           // the guest was asked to

	made                   map[string]int
	splits, progressChecks int
	backups                int // that are intact
	slowestRecovery        time.Duration
}

// TestChaos makes rounds of faults for HEADCOUNT_SYSTEMTEST_CHAOS, and one at least.
func TestChaos(t *testing.T) {
	length, err := time.ParseDuration(environment("HEADCOUNT_SYSTEMTEST_CHAOS", "0s"))
	if err != nil {
		t.Fatal(err)
	}
	inside, err := inNamespaces(t)
	if err != nil {
		testenv.LeaveOut(t, "cuts, loss and delay, full disks and power loss", err)
	} else if !inside {
		return
	}
	c := newChaos(t, chaosSeed(t), inside)
	wanted := environment("HEADCOUNT_SYSTEMTEST_CHAOS_KINDS", "")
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
	c.check(c.settings.postgresURL)
	c.load.finish()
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
		c.t.Logf("%s: %s begins", time.Now().Format(timeOfDay), kind.name)
		stop := kind.begin()
		if stop == nil {
			continue
		}
		c.made[kind.name]++
		underWay = append(underWay, func() {
			c.t.Logf("%s: %s ends", time.Now().Format(timeOfDay), kind.name)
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
	seed, err := strconv.ParseUint(environment("HEADCOUNT_SYSTEMTEST_CHAOS_SEED", "1"), 10, 64)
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

func environment(name, otherwise string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return otherwise
}

func newChaos(t *testing.T, seed uint64, inside bool) *chaos {
	c := &chaos{
		rng: rand.New(rand.NewPCG(seed, 0)), disks: map[*node]*disk{},
		busy: map[*node]bool{}, made: map[string]int{},
	}
	if inside {
		var err error
		if c.network, err = newNetwork(t); err != nil {
			t.Fatal(err)
		}
	}
	database := newDatabase(t)
	if inside {
		database = c.reachFromHosts(database)
	}
	const nodes = 5
	c.cluster = newCluster(t, 0, settings{
		shards: chaosShards(seed, nodes), postgresURL: database, tickSchedule: "@every " + chaosTickEvery.String(),
		cluster:  map[string]string{"split_at": "off", "purge_within": chaosPurgeWithin}, // the run counts the splits that it asks for
		postgres: map[string]string{"window_bytes_max": "1MiB"},                          // or snapshots would grow with the length of the run
		raft:     map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "64KiB"},
	})
	c.keepLogs("chaos")
	c.program = buildWithClock(t)
	for range nodes {
		c.addNode()
	}
	c.startAll()
	c.waitReady(c.nodes...)
	c.load = startLoad(t, bases(c.nodes), loadOptions{
		writers: 8, writes: 1000, perSecond: 4000, bucketSeconds: 60, seed: seed, acknowledgeMax: 5 * time.Minute,
	})
	c.histories = startHistories(c.load, seed)
	t.Cleanup(c.histories.stop)
	c.counts = watchCounts(c.load, c.nodes)
	return c
}

// reachFromHosts returns the URL under which the nodes find PostgreSQL, which listens on loopback.
func (c *chaos) reachFromHosts(databaseURL string) string {
	address, err := url.Parse(databaseURL)
	if err != nil {
		c.network.t.Fatal(err)
	}
	proxy, err := pgproxy.Listen(c.network.hosts[0].address+":0", address.Host)
	if err != nil {
		c.network.t.Fatal(err)
	}
	c.network.t.Cleanup(proxy.Close)
	address.Host = proxy.Address()
	return address.String()
}

// addNode lays out a node with a host, a disk and a clock of its own.
func (c *chaos) addNode() *node {
	c.t.Helper()
	var n *node
	if c.network == nil {
		n = c.cluster.addNode()
	} else {
		host, err := c.network.addHost()
		if err != nil {
			c.t.Fatal(err)
		}
		// First, since what is made last is taken away first, and the node comes before its disk.
		d, err := newDisk(c.t, filepath.Join(c.dir, fmt.Sprintf("disk%d", host.number)))
		n = c.addNodeAt(host.address, 8000)
		n.host = host
		if err != nil {
			testenv.LeaveOut(c.t, "full disks and power loss", err)
		} else {
			c.disks[n] = d
			n.data = filepath.Join(d.dir, "data") // beside lost+found
		}
	}
	c.giveClock(n, c.program)
	return n
}

// members are all nodes but a guest that has left.
func (c *chaos) members() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.process == nil })
}

func (c *chaos) moment(most time.Duration) { time.Sleep(time.Duration(c.rng.Int64N(int64(most)))) }

// revive starts nodes that have ended, as a service manager does: with a full or a damaged disk
// that is what they should do.
func (c *chaos) revive() {
	for _, n := range c.members() {
		if !n.process.running() && !c.busy[n] {
			log, _ := os.ReadFile(n.log)
			if err := complaint(log); err != nil {
				c.t.Fatalf("%s: %v", n.id, err)
			}
			c.t.Logf("%s had ended by itself: %s", n.id, lastLines(log, 1))
			time.Sleep(500 * time.Millisecond)
			c.run(n)
		}
	}
}

func (c *chaos) run(n *node) {
	if n == c.guest {
		c.start(n, "--join", c.nodes[0].peer)
	} else {
		c.start(n)
	}
}

// check waits until everything is well again, pauses the clients, and compares all nodes with
// the model, and all histories with what may be.
func (c *chaos) check(databaseURL string) {
	c.t.Helper()
	c.settle()
	c.load.calm.Lock()
	defer c.load.calm.Unlock()
	if err := c.load.failure(); err != nil {
		c.t.Fatal(err)
	}
	verify(c.t, c.members(), c.load.model(), 60, databaseURL)
	if c.histories != nil {
		c.histories.check(c.t)
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
	c.waitFindingsEnd()
	c.t.Logf("all is well after %d acknowledged writes", c.load.acked.Load())
}

// waitFindingsEnd waits until nothing needs attention but what the run leaves behind: damaged files, and its small disks.
func (c *chaos) waitFindingsEnd() {
	c.t.Helper()
	isLeft := func(f finding.Finding) bool {
		return f.Severity == finding.Info || f.Code == finding.ReplicaDamaged || f.Code == finding.DataSetAside || f.Code == finding.DiskLow
	}
	eventually(c.t, 90*time.Second, "the findings of the faults ending", func() error {
		for _, n := range c.members() {
			if list, err := findingsOf(n); err != nil {
				return err
			} else if list = slices.DeleteFunc(list, isLeft); len(list) > 0 {
				return fmt.Errorf("%s shows %#v", n.id, list)
			}
		}
		return nil
	})
}

// settle waits until the guest has left, splits and moves are over, and every replica is whole.
func (c *chaos) settle() {
	c.t.Helper()
	c.waitWell()
	wait := func(what string, check func() error) {
		c.t.Helper()
		waitConverging(c.t, what, func() error { c.revive(); return check() })
	}
	if c.guest != nil && c.guest.process != nil {
		wait(c.guest.id+" leaving", c.leave)
	}
	if c.shards() < c.shardsWanted() {
		wait("a split being accepted", c.askForShards)
	}
	wait("the replicas converging", func() error { return converged(c.t, c.members(), c.shardsWanted()) })
}

// waitWell waits until all members that stay are ready, and starts those that end by themselves.
func (c *chaos) waitWell() {
	c.t.Helper()
	eventually(c.t, 90*time.Second, "all nodes being ready", func() error {
		c.revive()
		var err error
		for _, n := range c.members() {
			if why := ready(n); why != nil && (n != c.guest || !c.leaving) {
				err = errors.Join(err, fmt.Errorf("%s: %w", n.id, why))
			}
		}
		return err
	})
}
