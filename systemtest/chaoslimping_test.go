package systemtest

import (
	"slices"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
)

func (c *chaos) slowOneDisk() func() {
	delays := []time.Duration{100 * time.Millisecond, slowSync, 3 * time.Second}
	delay := delays[c.rng.IntN(len(delays))]
	return c.limpOne(func(n *harness.Node) func() { return c.SlowSyncs(n, delay) })
}

func (c *chaos) starveOne() func() { return c.limpOne(c.Starve) }

// limpOne makes a node slow for long enough that it hands over, and wants the others to work meanwhile.
func (c *chaos) limpOne(fault func(*harness.Node) (repair func())) func() {
	c.settle()
	sick := c.pick(1)
	repair := fault(sick[0])
	noticed := time.After(limpNoticed)
	c.wantProgress(harness.AllBut(c.members(), sick...), nil)
	<-noticed
	return func() {
		repair()
		c.done(sick)
	}
}

// endProbations restarts the nodes that are still shown as unfit after their faults. Each episode doubles the time
// for which a node must be well, up to 16 minutes, and a restart forgets them all. Pauses and slow links count too.
func (c *chaos) endProbations() {
	c.T.Helper()
	for _, n := range c.members() {
		list, err := harness.FindingsOf(n)
		if err != nil {
			c.T.Fatal(err)
		}
		if !slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == finding.NodeUnfit && f.Node == n.ID }) {
			continue
		}
		c.T.Logf("%s has been unfit, and is restarted", n.ID)
		if err := n.Stop(); err != nil {
			c.T.Fatal(err)
		}
		c.run(n)
		c.settle()
	}
}
