package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"headcount/internal/testenv"
	"headcount/internal/testenv/limp"
	"headcount/systemtest/internal/disk"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
)

type chaosKind struct {
	name  string
	begin func() (end func()) // nil: it cannot happen now
	alone bool                // nothing else at the same time
}

// kinds returns the kinds of fault whose names contain one of the given words, separated by commas.
func (c *chaos) kinds(wanted string) []chaosKind {
	kinds := []chaosKind{
		{name: "pause", begin: c.pauseSome},
		{name: "kill", begin: c.killSome},
		{name: "damage", begin: c.damageOne},
		{name: "clock of a minority", begin: func() func() { return c.wrongClocks((len(c.members()) - 1) / 2) }},
		{name: "clock of a majority", begin: func() func() { return c.wrongClocks(len(c.members())/2 + 1) }, alone: true},
		{name: "join and leave", begin: c.joinOne},
		{name: "split", begin: c.splitOne},
		{name: "backup", begin: c.backUpOne},
		{name: "PostgreSQL restart", begin: c.restartPostgres},
		{name: "full memory", begin: c.fillMemory, alone: true},
		{name: "broken minority", begin: c.breakMinority, alone: true},
		{name: "late writes", begin: c.lateWrites, alone: true},
		{name: "lost node", begin: c.loseOne, alone: true},
		{name: "overload", begin: c.overloadOne, alone: true},
		{name: "starved node", begin: c.starveOne, alone: true},
	}
	if err := limp.CanSlowSyncs(); err != nil {
		testenv.LeaveOut(c.T, "slow disks", err)
	} else {
		kinds = append(kinds, chaosKind{name: "slow disk", begin: c.slowOneDisk, alone: true})
	}
	if c.network != nil {
		kinds = append(kinds, chaosKind{name: "cut", begin: c.cutSome}, chaosKind{name: "loss and delay", begin: c.loseSome},
			chaosKind{name: "one link", begin: c.cutOneLink, alone: true})
	}
	if len(c.disks) > 0 {
		kinds = append(kinds, chaosKind{name: "full disk", begin: c.fillSome}, chaosKind{name: "power loss", begin: c.powerOffSome})
	}
	return slices.DeleteFunc(kinds, func(k chaosKind) bool {
		return !slices.ContainsFunc(strings.Split(wanted, ","), func(word string) bool { return strings.Contains(k.name, word) })
	})
}

// some picks one node, or a majority, or all, of those that nothing happens to.
func (c *chaos) some() []*harness.Node {
	all := len(c.members())
	return c.pick([]int{1, 1, 1, 1, all/2 + 1, all}[c.rng.IntN(6)])
}

// pick returns up to so many running nodes, which are busy until done is called with them.
func (c *chaos) pick(most int) []*harness.Node {
	var free []*harness.Node
	for _, n := range c.members() {
		if n.Process.Running() && !c.busy[n] {
			free = append(free, n)
		}
	}
	c.rng.Shuffle(len(free), func(a, b int) { free[a], free[b] = free[b], free[a] })
	free = free[:min(most, len(free))]
	for _, n := range free {
		c.busy[n] = true
	}
	return free
}

func (c *chaos) done(nodes []*harness.Node) {
	for _, n := range nodes {
		delete(c.busy, n)
	}
}

func (c *chaos) pauseSome() func() {
	nodes := c.some()
	if len(nodes) == 0 {
		return nil
	}
	return c.pauseAll(nodes)
}

func (c *chaos) pauseAll(nodes []*harness.Node) (resume func()) {
	for _, n := range nodes {
		c.Pause(n)
	}
	return func() {
		for _, n := range nodes {
			c.Resume(n)
		}
		c.done(nodes)
	}
}

func (c *chaos) restart(nodes []*harness.Node) func() {
	return func() {
		for _, n := range nodes {
			c.run(n)
		}
		c.done(nodes)
	}
}

// killSome ends nodes without a word, and a single one sometimes in order.
func (c *chaos) killSome() func() {
	nodes := c.some()
	if len(nodes) == 0 {
		return nil
	}
	if len(nodes) == 1 && c.rng.IntN(2) == 0 && harness.Ready(nodes[0]) == nil {
		c.T.Logf("%s is stopped", nodes[0].ID)
		if err := nodes[0].Stop(); err != nil {
			c.T.Error(err)
		}
	} else {
		c.Kill(nodes...)
	}
	return c.restart(nodes)
}

// damageOne harms one file of a node that is down. The check after each round waits until it has
// healed, so the other two replicas, which it needs for that, are whole.
func (c *chaos) damageOne() func() {
	nodes := c.pick(1)
	if len(nodes) == 0 {
		return nil
	}
	n := nodes[0]
	if c.Kill(n); harness.LastFile(n.Data, "groups", "*") != "" { // a guest may have no files yet
		c.damage(n)
	}
	return c.restart(nodes)
}

func (c *chaos) damage(n *harness.Node) {
	did, err := disk.Damage(n.Data, c.rng)
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Logf("%s: %s", n.ID, did)
}

// wrongClocks puts the clocks of so many nodes off by the same time.
func (c *chaos) wrongClocks(count int) func() {
	offsets := []time.Duration{2 * time.Second, 2 * time.Minute, time.Hour, 24 * time.Hour, 365 * 24 * time.Hour}
	offset := offsets[c.rng.IntN(len(offsets))] * time.Duration(1-2*c.rng.IntN(2))
	wrong := c.members()
	c.rng.Shuffle(len(wrong), func(a, b int) { wrong[a], wrong[b] = wrong[b], wrong[a] })
	wrong = wrong[:count]
	for _, n := range wrong {
		c.T.Logf("%s: clock off by %v", n.ID, offset)
		harness.SetClock(c.T, n, offset)
	}
	return func() {
		for _, n := range wrong {
			harness.SetClock(c.T, n, 0)
		}
	}
}

// cutSome cuts some nodes off from the others. Clients reach all.
func (c *chaos) cutSome() func() {
	return c.spoil(1+c.rng.IntN(len(c.members())-1), func() netns.Link { return netns.Cut })
}

func (c *chaos) loseSome() func() {
	return c.spoil(1, func() netns.Link {
		return netns.Link{LossPercent: c.rng.IntN(30), Delay: time.Duration(c.rng.IntN(100)) * time.Millisecond}
	})
}

// spoil changes the links from some nodes to the others, and perhaps those back.
func (c *chaos) spoil(side int, state func() netns.Link) func() {
	nodes := c.members()
	c.rng.Shuffle(len(nodes), func(a, b int) { nodes[a], nodes[b] = nodes[b], nodes[a] })
	both := c.rng.IntN(2) == 0
	for _, from := range nodes[:side] {
		for _, to := range nodes[side:] {
			c.T.Logf("from %s to %s, and back: %v", from.ID, to.ID, both)
			c.network.Set(from.Host, to.Host, state())
			if both {
				c.network.Set(to.Host, from.Host, state())
			}
		}
	}
	return c.network.Heal
}

func (c *chaos) fillSome() func() {
	nodes := c.some()
	if len(nodes) == 0 {
		return nil
	}
	var free []func() error
	for _, n := range nodes {
		c.T.Logf("%s: the disk is full", n.ID)
		empty, err := c.disks[n].Fill()
		if err != nil {
			c.T.Fatal(err)
		}
		free = append(free, empty)
	}
	return func() {
		for _, empty := range free {
			if err := empty(); err != nil {
				c.T.Fatal(err)
			}
		}
		c.done(nodes)
		c.revive()
	}
}

// powerOffSome cuts the power of some nodes at the same moment.
func (c *chaos) powerOffSome() func() {
	nodes := c.some()
	if len(nodes) == 0 {
		return nil
	}
	for _, n := range nodes {
		c.Pause(n) // it must not see its disk fail first
	}
	for _, n := range nodes {
		c.T.Logf("%s loses power", n.ID)
		if err := c.disks[n].LosePower(n.Process.Kill); err != nil {
			c.T.Fatal(err)
		}
	}
	return c.restart(nodes)
}

// joinOne takes one more node in, and out again once it is ready, at the latest for the check.
func (c *chaos) joinOne() func() {
	if c.guest == nil {
		c.guest = c.addNode()
		c.counts.Watch(c.guest)
	}
	c.run(c.guest)
	return func() {
		if err := c.leave(); err != nil {
			c.T.Logf("%s stays: %v", c.guest.ID, err)
		}
	}
}

// leave takes the guest out of the cluster, and empties its disk.
func (c *chaos) leave() error {
	n := c.guest
	if c.busy[n] {
		return errors.New("a fault of it lasts")
	}
	if !c.leaving {
		if err := harness.Ready(n); err != nil { // it may not have joined yet
			return err
		}
		c.leaving = true
	}
	got, err := harness.SendWithin(c.T.Context(), 10*time.Second, harness.Request{
		Method: http.MethodPost, URL: c.Nodes[c.rng.IntN(3)].Base + "/cluster/leave", ContentType: "application/json",
		Body: fmt.Appendf(nil, `{"id":%q}`, n.ID),
	})
	if err != nil {
		return err
	}
	if got.Status != http.StatusOK && got.Status != http.StatusNotFound { // not found: an attempt of unknown outcome
		return errors.New(got.String())
	}
	n.Process.Kill()
	n.Process, c.leaving = nil, false
	return os.RemoveAll(n.Data)
}
