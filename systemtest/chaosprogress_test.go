package systemtest

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"time"
)

// chaosShardsMax is as many shards as two processors carry with ease. Shards never merge.
const chaosShardsMax = 16

// splitOne asks for one more shard, if that is due: the splits are spread over the run. Other faults may have the
// request refused, and then settle repeats it.
func (c *chaos) splitOne() func() {
	due := c.length * time.Duration(c.splits) / time.Duration(chaosShardsMax-c.settings.shards)
	if c.shardsWanted() == chaosShardsMax || time.Since(c.began) < due {
		return nil
	}
	c.splits++
	c.t.Logf("%d shards are asked for; refusal: %v", c.shardsWanted(), c.askForShards())
	return func() {}
}

func (c *chaos) shardsWanted() int { return c.settings.shards + c.splits }

func (c *chaos) askForShards() error {
	return wantReply(http.MethodPost, c.nodes[0].base+"/cluster/split", fmt.Sprintf(`{"shards":%d}`, c.shardsWanted()), http.StatusOK, "")
}

// breakMinority kills, pauses or isolates one node or two, and wants the others to work without them.
func (c *chaos) breakMinority() func() {
	c.settle()
	broken := c.pick(1 + c.rng.IntN(2))
	healthy, down := allBut(c.members(), broken...), c.shardsDownWithout(broken)
	if len(broken) == 1 { // a split brings moves, which change the shards that two nodes take down
		c.splitOne()
	}
	var repair func()
	switch how := c.rng.IntN(3); {
	case how == 0:
		repair = c.pauseAll(broken)
	case how == 1 && c.network != nil:
		repair = c.cutBetween(broken, healthy)
	default:
		c.kill(broken...)
		repair = c.restart(broken)
	}
	c.wantProgress(healthy, down)
	return func() { repair(); c.done(broken) }
}

// shardsDownWithout lists the shards that have no majority without these nodes.
func (c *chaos) shardsDownWithout(nodes []*node) (down []int) {
	view, err := getCluster(c.t.Context(), c.nodes[0].base)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, s := range view.Shards {
		left := slices.DeleteFunc(slices.Clone(s.Voters), func(id string) bool { return slices.Contains(nodes, c.byID(id)) })
		if len(left) <= len(s.Voters)/2 {
			down = append(down, s.Shard)
		}
	}
	return down
}

// cutOneLink wants all nodes to work, and a split to finish, while two of them cannot reach each other.
func (c *chaos) cutOneLink() func() {
	c.settle()
	ends := c.pick(2)
	c.done(ends)
	c.splitOne()
	repair := c.cutBetween(ends[:1], ends[1:])
	c.wantProgress(c.members(), nil)
	c.settle()
	return repair
}

func (c *chaos) cutBetween(these, those []*node) (repair func()) {
	for _, a := range these {
		for _, b := range those {
			c.t.Logf("the link between %s and %s is cut", a.id, b.id)
			c.network.set(a.host, b.host, cut)
			c.network.set(b.host, a.host, cut)
		}
	}
	return c.network.heal
}

// loseOne keeps a node down until others have its replicas. They move back during the faults that follow.
func (c *chaos) loseOne() func() {
	c.settle()
	lost := c.pick(1)
	healthy := allBut(c.members(), lost...)
	replaceAfter := func(value string) {
		eventually(c.t, time.Minute, "setting replace_after", func() error {
			body := fmt.Sprintf(`{"key":"cluster.replace_after","value":%q}`, value)
			return wantReply(http.MethodPost, healthy[0].base+"/cluster/settings", body, http.StatusOK, "")
		})
	}
	replaceAfter("2s")
	c.kill(lost...)
	c.wantProgress(healthy, nil)
	waitPlaced(c.t, healthy, c.shardsWanted())
	replaceAfter("10m")
	return c.restart(lost)
}

func (c *chaos) wantProgress(healthy []*node, down []int) {
	c.t.Helper()
	recovery := c.load.wantProgress(healthy, down).Round(time.Millisecond)
	c.t.Logf("%d nodes serve after %v, with %d shards down", len(healthy), recovery, len(down))
	c.progressChecks++
	c.slowestRecovery = max(c.slowestRecovery, recovery)
}

// replicaRemoved is what a shard's leader logs once in each move.
var replicaRemoved = regexp.MustCompile(`msg="server removed".* shard=`)

func (c *chaos) logTotals() {
	faults, moves := -c.made["split"]-c.made["backup"], 0
	for _, times := range c.made {
		faults += times
	}
	for _, n := range c.nodes {
		log, _ := os.ReadFile(n.log) // reportLog tells of an error
		moves += len(replicaRemoved.FindAllIndex(log, -1))
	}
	c.t.Logf("in %v: %d acknowledged writes, %d faults, %d splits, %d moves, %d progress checks (slowest recovery: %v), "+
		"%d counts judged, %d linearizable histories\n%v\n%v",
		time.Since(c.began).Round(time.Second), c.load.acked.Load(), faults, c.splits, moves, c.progressChecks, c.slowestRecovery,
		c.counts.judged.Load(), c.histories.checked, c.upkeep(), c.made)
}
