package peers

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"headcount/cluster"
	"headcount/node/internal/life"
	"headcount/raftgroup"
)

// hear gives the node of [startAlone] a report that it has asked for just now.
func (n *testNode) hear(r Report) {
	r.Instance = cmp.Or(r.Instance, "of "+r.Node)
	n.note(r, time.Now())
}

func TestWhoseReportIsHeard(t *testing.T) {
	for name, c := range map[string]struct {
		reports []Report
		alive   bool
	}{
		"a member":                      {[]Report{{Node: "n2"}}, true},
		"a node outside the cluster":    {[]Report{{Node: "n4"}}, false},
		"a member's ID on another disk": {[]Report{{Node: "n2", Instance: "new"}}, false},
		"a member that stops":           {[]Report{{Node: "n2"}, {Node: "n2", Stopping: true}}, false},
	} {
		n := startAlone(t)
		for _, r := range c.reports {
			n.hear(r)
		}
		if got := n.Alive(c.reports[0].Node); got != c.alive {
			t.Errorf("%s is alive: %t", name, got)
		}
	}
}

func TestANodeIsMissingOnceItsReportIsOld(t *testing.T) {
	n := startAlone(t)
	synctest.Test(t, func(t *testing.T) {
		n.hear(Report{Node: "n2"})
		for _, step := range []struct {
			after           time.Duration
			missing, relays []string
		}{
			{ReportFreshFor - 1, []string{"n3"}, []string{"n2"}},
			{1, []string{"n2", "n3"}, []string{"n2", "n3"}}, // if none is heard, any may relay
		} {
			time.Sleep(step.after)
			if missing := n.Missing([]string{"n1", "n2", "n3"}); !slices.Equal(missing, step.missing) || !slices.Equal(n.relays(), step.relays) {
				t.Errorf("%+v: %v are missing, and %v may relay", step, missing, n.relays())
			}
		}
	})
}

func TestTheLeaderIsKnownByFreshReplies(t *testing.T) {
	n := startAlone(t)
	synctest.Test(t, func(t *testing.T) {
		report := func(id string, role raftgroup.Role, term uint64) Report {
			return Report{Node: id, Instance: "of " + id, Groups: map[string]GroupReport{"g": {Role: role, Term: term}}}
		}
		expect := func(when string, term uint64) {
			t.Helper()
			if leader, _, ok := n.Leader("g", []string{"n2", "n3"}); leader.Term != term || ok != (term > 0) {
				t.Errorf("%s, the leader is %+v", when, leader)
			}
		}
		n.hear(report("n2", raftgroup.Leader, 5))
		n.hear(report("n3", raftgroup.Leader, 4))
		expect("of two", 5)
		n.note(report("n3", raftgroup.Leader, 6), time.Time{})
		expect("after a report of unknown age", 5)
		n.note(report("n2", raftgroup.Leader, 3), time.Now().Add(-time.Second))
		expect("after a reply that was overtaken", 5)
		time.Sleep(time.Second)
		n.hear(report("n2", raftgroup.Follower, 5))
		expect("after one has stepped down", 4)
		time.Sleep(ReportFreshFor - time.Second)
		expect("after the other has fallen silent", 0)
	})
}

func TestOneExchangeTellsBothSides(t *testing.T) {
	n1, n2 := startPair(t)
	n1.ask("n2")
	if len(n1.Lacking(Version))+len(n2.Lacking(Version)) > 0 {
		t.Errorf("n1 hears n2: %t; n2 hears n1: %t", n1.Alive("n2"), n2.Alive("n1"))
	}
	n2.Life.Approach(life.Stopping)
	if n1.ask("n2"); n1.Alive("n2") {
		t.Error("a node that hands its leaderships over counts as alive")
	}
}

func TestGroupsThatAReplyLeavesOutAreKept(t *testing.T) {
	n1, n2 := startPair(t)
	placed := *n1.Document.Newest()
	placed.Shards = []cluster.Shard{{}}
	n1.apply(placed)
	n2.groups = map[string]GroupReport{"g": {Term: 7}}
	for round := range 3 { // the whole report, the groups with their sum, and the sum alone
		n1.ask("n2")
		if g, _, _ := n1.Group("n2", "g"); g.Term != 7 {
			t.Errorf("round %d: %+v", round, g)
		}
	}
}

func TestWhatANodeDoesWithAnothersDocument(t *testing.T) {
	for name, c := range map[string]struct {
		birth    cluster.Birth
		revision uint64 // that n1 has then
		end      string
	}{
		"a later one":            {cluster.Birth{Incarnation: "first"}, 2, ""},
		"one of another cluster": {cluster.Birth{Incarnation: "other"}, 1, ""},
		"one of its successor":   {cluster.Birth{Incarnation: "second", Ancestors: []cluster.Ancestor{{Incarnation: "first"}}}, 1, "has taken the place"},
	} {
		n1, n2 := startPair(t)
		theirs := *n2.Document.Newest()
		theirs.Revision, theirs.Birth = 2, &c.birth
		n2.apply(theirs)
		if n1.ask("n2"); n1.Document.Stored().Revision != c.revision || !says(n1.ended(), c.end) {
			t.Errorf("%s: it has revision %d, and ends with %v", name, n1.Document.Stored().Revision, n1.ended())
		}
	}
}
