package peers

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"headcount/cluster"
)

const stopAll = "stop all nodes"

func TestWhatAnUpgradeWaitsFor(t *testing.T) {
	for name, c := range map[string]struct {
		version  int
		placed   bool
		reported map[string]int
		lacking  []string
		wait     string
	}{
		"no node answers":        {VersionMin - 1, true, nil, []string{"n2", "n3"}, "waits for n2, n3:"},
		"one node is away":       {0, false, map[string]int{"n2": Version}, []string{"n3"}, "waits for n3:"},
		"all nodes answer":       {0, false, map[string]int{"n2": Version, "n3": Version + 1}, nil, "waits for a leader"},
		"only a placement lacks": {VersionMin, false, nil, []string{"n2", "n3"}, "waits for a leader"},
		"it is upgraded":         {VersionMin, true, nil, []string{"n2", "n3"}, ""},
	} {
		n := startAlone(t)
		s := *n.Document.Newest()
		s.Version = c.version
		if c.placed {
			s.Shards = []cluster.Shard{{}}
		}
		n.apply(s)
		for id, version := range c.reported {
			n.hear(Report{Node: id, Version: version})
		}
		if lacking := n.Lacking(Version); !slices.Equal(lacking, c.lacking) {
			t.Errorf("%s: %v lack the version", name, lacking)
		}
		if wait := n.UpgradeWait(); !strings.Contains(wait, c.wait) || (wait == "") != IsUpgraded(&s) || (wait == "") != (c.wait == "") {
			t.Errorf("%s: %q", name, wait)
		}
	}
}

// pretendOlder has a node answer with the version before VersionMin.
func (n *testNode) pretendOlder() {
	n.Transport.Handle(KindHello, func(context.Context, []byte) ([]byte, error) {
		return mustJSON(Hello{ID: n.Self.ID, Instance: n.Dir.Instance, Version: VersionMin - 1}), nil
	})
	n.Transport.Handle(KindReport, func(context.Context, []byte) ([]byte, error) {
		return mustJSON(Report{Node: n.Self.ID, Instance: n.Dir.Instance, Version: VersionMin - 1}), nil
	})
}

func TestANodeDoesNotStartInAClusterThatOlderNodesRun(t *testing.T) {
	n1, n2 := startPair(t)
	n2.pretendOlder()
	if err := n1.IntroduceToAll(t.Context()); !says(err, stopAll) || !says(err, "node n2") {
		t.Errorf("before the upgrade: %v", err)
	}

	upgraded := *n1.Document.Newest()
	upgraded.Revision, upgraded.Version = upgraded.Revision+1, VersionMin
	n1.apply(upgraded)
	if err := n1.IntroduceToAll(t.Context()); err != nil {
		t.Errorf("one node with the wrong program keeps the others from starting: %v", err)
	}
}

func TestAnOlderNodeTakesNoPart(t *testing.T) {
	n1, n2 := startPair(t)
	n2.pretendOlder()
	must(t, n2.IntroduceToAll(t.Context())) // that request has no version
	n1.ask("n2")

	report := Report{Node: "n2", Instance: n2.Dir.Instance, Process: n2.Process, Version: VersionMin - 1}
	if _, err := n2.Call(t.Context(), "n1", KindReport, mustJSON(report)); !says(err, stopAll) {
		t.Errorf("its report is answered with %v", err)
	}
	if n1.Alive("n2") || n1.HasMet("n2") {
		t.Errorf("it counts as alive: %t; it may get a vote: %t", n1.Alive("n2"), n1.HasMet("n2"))
	}
	if err := n1.introduceStream(t.Context(), n2.Self.Peer); !says(err, stopAll) || n1.ended() != nil {
		t.Errorf("a Raft stream to it: %v; the process ends: %v", err, n1.ended())
	}
}

func TestTheVersionsAreThoseOfTheLastReleaseAndTheNext(t *testing.T) {
	page, err := os.ReadFile("../../../docs/UPGRADING.md")
	must(t, err)
	last := regexp.MustCompile(`(?m)^\| Protocol version .*\| (\d+) \|$`).FindSubmatch(page)
	if last == nil {
		t.Fatal("UPGRADING.md has no table of protocol versions")
	}
	released, _ := strconv.Atoi(string(last[1]))
	if VersionMin != released || Version > released+1 {
		t.Errorf("VersionMin is %d and Version %d, and the last release in UPGRADING.md has %d", VersionMin, Version, released)
	}
}
