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

	"headcount/internal/testenv"
	"headcount/pglocal/pgproxy"
)

// chaos is a cluster to which everything happens that networks, disks, clocks and operators do,
// one after the other and at the same time. Nothing may get lost, and no reader may see what was
// never true.
type chaos struct {
	*cluster
	program   string // with a clock that can be wrong
	rng       *rand.Rand
	network   *network // nil: no faults of the network
	disks     map[*node]*disk
	load      *load
	histories *histories

	busy  map[*node]bool // something happens to it, or it is down
	guest *node          // joins and leaves
	made  map[string]int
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
	kinds := c.kinds(environment("HEADCOUNT_SYSTEMTEST_CHAOS_KINDS", ""))
	for began := time.Now(); ; {
		c.rng.Shuffle(len(kinds), func(a, b int) { kinds[a], kinds[b] = kinds[b], kinds[a] })
		c.round(kinds)
		if time.Since(began) >= length {
			break
		}
		c.check("")
	}
	c.check(c.settings.postgresURL)
	c.histories.stop()
	c.load.finish()
	t.Logf("%d histories are linearizable; faults: %v", c.histories.checked, c.made)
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
		c.t.Logf("%s begins", kind.name)
		stop := kind.begin()
		if stop == nil {
			continue
		}
		c.made[kind.name]++
		underWay = append(underWay, func() { c.t.Logf("%s ends", kind.name); stop() })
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

// chaosShards has odd seeds take enough shards for the nodes to use their journals.
func chaosShards(seed uint64) int { return 2 + 2*int(seed%2) }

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
	c.cluster = newCluster(t, 0, settings{
		shards: chaosShards(seed), postgresURL: database, raft: map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "64KiB"},
	})
	c.program = buildWithClock(t)
	for range 3 + 2*c.rng.IntN(2) {
		c.addNode()
	}
	c.settings.cluster = map[string]string{"replicas": fmt.Sprint(len(c.nodes))} // faults may take any minority of them
	c.startAll()
	c.waitReady(c.nodes...)
	c.load = startLoad(t, bases(c.nodes), loadOptions{
		writers: 16, writes: 1000, perSecond: 20_000, bucketSeconds: 60, seed: seed, acknowledgeMax: 5 * time.Minute,
	})
	c.histories = startHistories(c.load, seed)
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
	n.program = filepath.Join(c.dir, n.id+"-headcount")
	if err := os.Link(c.program, n.program); err != nil {
		c.t.Fatal(err)
	}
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
	c.waitWell()
	if c.guest != nil && c.guest.process != nil {
		eventually(c.t, time.Minute, c.guest.id+" leaving", c.leave)
	}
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
	c.t.Logf("all is well after %d acknowledged writes", c.load.acked.Load())
}

// waitWell waits until all members are ready, and starts those that end by themselves.
func (c *chaos) waitWell() {
	c.t.Helper()
	eventually(c.t, 90*time.Second, "all nodes being ready", func() error {
		c.revive()
		var err error
		for _, n := range c.members() {
			if why := ready(n); why != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", n.id, why))
			}
		}
		return err
	})
}
