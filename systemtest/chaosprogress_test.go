package systemtest

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
	"headcount/systemtest/internal/workload"
)

// chaosShardsMax is as many shards as two processors carry with ease. Shards never merge.
const chaosShardsMax = 16

// splitOne asks for one more shard, if that is due: the splits are spread over the run. Other faults may have the
// request refused, and then settle repeats it.
func (c *chaos) splitOne() func() {
	due := c.length * time.Duration(c.splits) / time.Duration(chaosShardsMax-c.Settings.Shards)
	if c.shardsWanted() == chaosShardsMax || time.Since(c.began) < due {
		return nil
	}
	c.splits++
	c.T.Logf("%d shards are asked for; refusal: %v", c.shardsWanted(), c.askForShards())
	return func() {}
}

func (c *chaos) shardsWanted() int { return c.Settings.Shards + c.splits }

func (c *chaos) askForShards() error {
	return harness.WantReply(http.MethodPost, c.Nodes[0].Base+"/cluster/split", fmt.Sprintf(`{"shards":%d}`, c.shardsWanted()), http.StatusOK, "")
}

// breakMinority kills, pauses or isolates one node or two, and wants the others to work without them.
func (c *chaos) breakMinority() func() {
	c.settle()
	broken := c.pick(1 + c.rng.IntN(2))
	healthy, down := harness.AllBut(c.members(), broken...), c.shardsDownWithout(broken)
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
		c.Kill(broken...)
		repair = c.restart(broken)
	}
	c.wantProgress(healthy, down)
	return func() { repair(); c.done(broken) }
}

// shardsDownWithout lists the shards that have no majority without these nodes.
func (c *chaos) shardsDownWithout(nodes []*harness.Node) (down []int) {
	view, err := harness.GetCluster(c.T.Context(), c.Nodes[0].Base)
	if err != nil {
		c.T.Fatal(err)
	}
	for _, s := range view.Shards {
		left := slices.DeleteFunc(slices.Clone(s.Voters), func(id string) bool { return slices.Contains(nodes, c.ByID(id)) })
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

func (c *chaos) cutBetween(these, those []*harness.Node) (repair func()) {
	for _, a := range these {
		for _, b := range those {
			c.T.Logf("the link between %s and %s is cut", a.ID, b.ID)
			c.network.Set(a.Host, b.Host, netns.Cut)
			c.network.Set(b.Host, a.Host, netns.Cut)
		}
	}
	return c.network.Heal
}

// loseOne keeps a node down until others have its replicas. They move back during the faults that follow.
func (c *chaos) loseOne() func() {
	c.settle()
	lost := c.pick(1)
	healthy := harness.AllBut(c.members(), lost...)
	replaceAfter := func(value string) {
		harness.Eventually(c.T, time.Minute, "setting replace_after", func() error {
			body := fmt.Sprintf(`{"key":"cluster.replace_after","value":%q}`, value)
			return harness.WantReply(http.MethodPost, healthy[0].Base+"/cluster/settings", body, http.StatusOK, "")
		})
	}
	replaceAfter("2s")
	c.Kill(lost...)
	c.wantProgress(healthy, nil)
	harness.WaitPlaced(c.T, healthy, c.shardsWanted())
	replaceAfter("10m")
	return c.restart(lost)
}

// overloadOne wants all nodes to work while one gets far more bulk requests than the cluster can write.
func (c *chaos) overloadOne() func() {
	c.settle()
	flooded := c.pick(1)
	evictions := func() int { return gaugeOf(c.T, flooded[0], "headcount_http_evictions_total") }
	evictedBefore := evictions()
	flood := workload.StartFlood(c.T, flooded[0])
	flood.AwaitRefusal(c.T)
	c.wantProgress(c.members(), nil)
	return func() {
		outcomes := flood.Stop()
		c.T.Logf("the bulk requests to %s: %v", flooded[0].ID, outcomes)

		// The senders and their links share the nodes' processors, so some may be slow enough to lose their requests.
		evicted := min(evictions()-evictedBefore, outcomes["partly-applied"])
		if outcomes["200"] == 0 || outcomes["partly-applied"]+outcomes["outcome-unknown"]-evicted > (outcomes["200"]+outcomes["503"])/100 {
			c.T.Errorf("under overload, the bulk requests got %v", outcomes)
		}
		c.done(flooded)
	}
}

func (c *chaos) wantProgress(healthy []*harness.Node, down []int) {
	c.T.Helper()
	recovery := c.load.WantProgress(healthy, down).Round(time.Millisecond)
	c.T.Logf("%d nodes serve after %v, with %d shards down", len(healthy), recovery, len(down))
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
	for _, n := range c.Nodes {
		log, _ := os.ReadFile(n.Log) // harness.ReportLog tells of an error
		moves += len(replicaRemoved.FindAllIndex(log, -1))
	}
	c.T.Logf("in %v: %d acknowledged writes, %d faults, %d splits, %d moves, %d progress checks (slowest recovery: %v), "+
		"%d counts judged, %d linearizable histories\n%v\n%v\nthe feed: %v",
		time.Since(c.began).Round(time.Second), c.load.Acknowledged(), faults, c.splits, moves, c.progressChecks, c.slowestRecovery,
		c.counts.Judged(), c.histories.Checked, c.upkeep(), c.made, c.feedTotals())
}
