package peers

import (
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/node/internal/datadir"
	"headcount/node/internal/life"
)

func TestWhichOfTwoProcessesYields(t *testing.T) {
	for name, c := range map[string]struct {
		asker, other process
		yields       bool
	}{
		"one that starts to one that runs":  {process{Process: "1"}, process{Process: "2", Running: true}, true},
		"one that runs to one that starts":  {process{Process: "2", Running: true}, process{Process: "1"}, false},
		"the later of two that start":       {process{Process: "2"}, process{Process: "1"}, true},
		"the earlier of two that start":     {process{Process: "1"}, process{Process: "2"}, false},
		"the one of two that run that asks": {process{Process: "1", Running: true}, process{Process: "2", Running: true}, true},
	} {
		if got := c.asker.yieldsTo(c.other); got != c.yields {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestACopyOfANodeRunsOnlyOnceTheOriginalHasEnded(t *testing.T) {
	n1, n2 := startPair(t)
	second := start(t, "n2", n2.copyData())
	moved := cluster.Node{ID: "n2", Instance: second.Dir.Instance, Peer: second.Self.Peer}
	if err := second.IntroduceToAll(t.Context()); !says(err, "another process runs as node n2 at "+n2.Self.Peer) {
		t.Errorf("the copy starts: %v", err)
	}
	if err := n1.CheckMoved(t.Context(), moved, second.Process); !says(err, "has not moved") {
		t.Errorf("the copy says that n2 has moved: %v", err)
	}
	if second.ask("n1"); !says(second.ended(), "another process") || n1.Alive("n2") {
		t.Errorf("the copy reports: it ends with %v, and is heard: %t", second.ended(), n1.Alive("n2"))
	}
	n2.stop()
	must(t, second.IntroduceToAll(t.Context()))
	must(t, n1.CheckMoved(t.Context(), moved, second.Process))
	if !second.HasMet("n1") || !n1.HasMet("n2") {
		t.Error("the two may not vote for each other")
	}
}

// The document has neither address, so only the node that has registered the first can find it.
func TestACopyOfAMovedNodeIsFoundByAnother(t *testing.T) {
	_, n2 := startPair(t)
	data := n2.copyData()
	n2.stop()
	moved := start(t, "n2", n2.Dir.Path)
	must(t, moved.IntroduceToAll(t.Context()))
	moved.serve()
	if err := start(t, "n2", data).IntroduceToAll(t.Context()); !says(err, "at "+moved.Self.Peer) {
		t.Errorf("the copy starts: %v", err)
	}
}

func TestANodeIsToldThatItsDiskIsAnOlderCopy(t *testing.T) {
	for name, c := range map[string]struct {
		older, running, caughtUp bool

		barred, lost bool
		end          string
	}{
		"the same disk":          {},
		"before it takes part":   {older: true, barred: true},
		"while it takes part":    {older: true, running: true, barred: true, end: "start the node again"},
		"after it has caught up": {older: true, running: true, caughtUp: true, lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			n1, n2 := startPair(t)
			data := n2.Dir.Path
			if c.older {
				data = n2.copyData()
			}
			must(t, n2.Dir.Advance(nil, true))
			n1.ask("n2")
			n2.stop()
			if n2 = start(t, "n2", data); c.running {
				n2.Life.Enter(life.Member, nil)
			}
			if c.caughtUp {
				must(t, n2.Dir.NoteCaughtUp())
			}
			must(t, n2.IntroduceToAll(t.Context()))
			_, barred := n2.Dir.Bars()[ClusterGroup]
			found := n2.SetBackFindings()
			if lost := len(found) == 1 && found[0].Code == finding.WritesLost; barred != c.barred || lost != c.lost || !says(n2.ended(), c.end) {
				t.Errorf("it is barred: %t, finds %v, and ends with %v", barred, found, n2.ended())
			}
			if met := n2.HasMet("n1"); met != (c.end == "") {
				t.Errorf("it may vote for n1: %t", met)
			}
		})
	}
}

func TestOnlyALaterStampOfAMembersDiskIsKept(t *testing.T) {
	n, want := startAlone(t), datadir.Stamp{Instance: "of n2", Epoch: 2, Step: 1}
	for _, s := range []datadir.Stamp{{Instance: "of n2", Epoch: 2}, want, {Instance: "of n2", Epoch: 1, Step: 9}, {Instance: "new", Epoch: 3}} {
		n.noteStamp("n2", s)
	}
	if got := n.seenOf("n2"); got != want {
		t.Errorf("it keeps %+v", got)
	}
}
