package topology

import (
	"errors"
	"slices"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
)

func TestWhoIsReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		afterSeconds  int64
		unheard       time.Duration // 0: this leader has only begun to listen
		marked, alive bool
		want          bool
	}{
		"silent for too long":          {600, 11 * time.Minute, false, false, true},
		"not for long enough":          {600, 5 * time.Minute, false, false, false},
		"never heard by a new leader":  {600, 0, false, false, false},
		"replace_after is 0":           {0, time.Hour, false, false, false},
		"it answers just in time":      {600, time.Hour, false, true, false},
		"it is back":                   {600, time.Hour, true, true, false},
		"still away with a new leader": {600, 0, true, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			s := n.documentWith("n2")
			placeOn(s, "n1", "n2")
			node := s.Nodes["n2"]
			node.Silent = c.marked
			s.Nodes["n2"], s.Settings.ReplaceAfterSeconds = node, c.afterSeconds
			n.lead(s)
			heard := map[string]time.Time{}
			if c.unheard > 0 {
				heard["n1"], heard["n2"] = time.Now().Add(-c.unheard), time.Now().Add(-c.unheard)
			}
			if c.alive {
				n.hear("n2", peers.Version)
			}
			n.markSilent(t.Context(), heard)
			if nodes := n.Document.Applied().Nodes; nodes["n2"].Silent != c.want || nodes["n1"].Silent {
				t.Errorf("%+v", nodes)
			}
		})
	}
}

func TestWhenAJoinOrALeaveIsOver(t *testing.T) {
	const gone = cluster.NodeState("")
	for name, c := range map[string]struct {
		id              string // only n1 votes in the cluster group, which it leads
		from            cluster.NodeState
		hasAll, hasNone bool
		to              cluster.NodeState
		voters          []string // that the cluster group shall have
	}{
		"a joiner with its shards and a vote": {"n1", cluster.Joining, true, false, cluster.Member, []string{"n1", "n2"}},
		"a joiner without its shards":         {"n1", cluster.Joining, false, true, cluster.Joining, []string{"n1", "n2"}},
		"a joiner without a vote":             {"n2", cluster.Joining, true, false, cluster.Joining, []string{"n1", "n2"}},
		"a leaver without shards":             {"n2", cluster.Leaving, false, true, gone, []string{"n1"}},
		"a leaver with shards":                {"n2", cluster.Leaving, false, false, cluster.Leaving, []string{"n1", "n2"}},
		"a leaver that leads":                 {"n1", cluster.Leaving, false, true, cluster.Leaving, []string{"n2"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			s := n.documentWith("n2")
			node := s.Nodes[c.id]
			node.State = c.from
			s.Nodes[c.id] = node
			n.lead(s)
			n.advanceNode(t.Context(), node, c.hasAll, c.hasNone)
			if got := n.Document.Applied().Nodes[c.id].State; got != c.to || !slices.Equal(n.wantedVoters().Voters, c.voters) {
				t.Errorf("it is %q, and %v shall vote", got, n.wantedVoters().Voters)
			}
		})
	}
}

func TestWhoMayChangeItsAddresses(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	s := n.documentWith("n2")
	n.lead(s)
	moved := s.Nodes["n2"]
	moved.HTTP = "moved"
	onOtherDisk := moved
	onOtherDisk.Instance = "new"
	update := func(r request) error { return n.send(t.Context(), n.answer(peers.KindUpdate), r) }
	if err := update(request{Node: &moved, Incarnation: "other"}); !says(err, "another cluster") {
		t.Errorf("a node of another cluster: %v", err)
	}
	if err := update(request{Node: &onOtherDisk}); !errors.As(err, new(*fault.NotFound)) {
		t.Errorf("a member's ID on another disk is not told that it is out: %v", err)
	}
	for range 2 { // the second time adds no entry
		must(t, update(request{Node: &moved, Incarnation: "first"}))
	}
	if now := n.Document.Applied(); now.Nodes["n2"] != moved || now.Revision != s.Revision+1 {
		t.Errorf("revision %d has %+v", now.Revision, now.Nodes["n2"])
	}
}
