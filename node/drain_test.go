package node

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
)

// setDrained repeats the request, whose outcome is unknown if the cluster group changes its leader meanwhile.
func (c *testCluster) setDrained(by, id string, drained bool) {
	c.t.Helper()
	var err error
	eventually(c.t, "the mark of "+id+" is changed", func() bool {
		err = c.nodes[by].SetDrained(id, drained)
		return err == nil
	}, func() any { return err })
}

func TestADrainedNodeLeadsOnlyIfNoOtherCan(t *testing.T) {
	long(t)
	c := startPlaced(t, 3, 3)
	await := func(what, id string, holds func(Status) bool) {
		t.Helper()
		eventually(t, what, func() bool { return holds(c.nodes[id].Status()) }, func() any { return c.nodes[id].Status() })
	}
	var first string
	await("the cluster group has a leader", "n1", func(s Status) bool {
		first = s.Cluster.Leader
		return first != ""
	})
	others := slices.DeleteFunc([]string{"n1", "n2", "n3"}, func(id string) bool { return id == first })
	second, third := others[0], others[1]
	ledBy := func(ids ...string) func(Status) bool {
		return func(s Status) bool {
			return slices.Contains(ids, s.Cluster.Leader) &&
				!slices.ContainsFunc(s.Shards, func(s ShardStatus) bool { return !slices.Contains(ids, s.Leader) })
		}
	}
	awaitDrained := func() {
		t.Helper()
		c.awaitStrength()
		await("the others lead", third, ledBy(others...))
		await("it is shown as drained and not ready", third, func(s Status) bool {
			return slices.ContainsFunc(s.Nodes, func(n NodeStatus) bool {
				return n.ID == first && n.Drained && len(n.NotReady) == 1 && strings.Contains(n.NotReady[0], "drained")
			})
		})
		c.awaitFinding(finding.NodeDrained, first)
	}

	if err := c.nodes[third].SetDrained("n9", true); !errors.As(err, new(*NotFound)) {
		t.Errorf("draining an unknown node: %v", err)
	}
	c.setDrained(third, first, true)
	awaitDrained()

	c.stop(first)
	c.startAgain(first)
	awaitDrained()

	c.setDrained(third, second, true)
	await("the last node leads all", third, ledBy(third))
	c.awaitReady() // all three, since the node that is not drained is no majority

	c.stop(third)
	await("the drained nodes lead", first, ledBy(first, second))
	c.awaitReady()
	c.upload(c.nodes[first], "s", 30)

	c.setDrained(first, third, true)
	c.startAgain(third)
	c.awaitStrength()
	c.awaitReady()
	c.upload(c.nodes[third], "t", 30)

	for id := range c.nodes {
		c.setDrained(first, id, false)
	}
	await("the preferred nodes lead", first, func(s Status) bool {
		return !slices.ContainsFunc(s.Shards, func(s ShardStatus) bool { return s.Leader != s.Voters[0] })
	})
	c.awaitReady()
	c.awaitNoFinding(finding.NodeDrained)
}

func TestARestoredNodeIsNotDrained(t *testing.T) {
	old := cluster.State{Birth: &cluster.Birth{}, Nodes: map[string]cluster.Node{"n1": {ID: "n1", Drained: true}}}
	if n := successor(Options{Self: Addresses{ID: "n1"}}, old, "new", "new").Nodes["n1"]; n.ID != "n1" || n.Drained {
		t.Errorf("the node is %+v", n)
	}
}
