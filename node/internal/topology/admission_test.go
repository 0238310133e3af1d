package topology

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
)

func isRefusal(err error) bool { return errors.As(err, new(*fault.Refused)) }

func TestWhoMayJoin(t *testing.T) {
	type change func(*testNode, *cluster.State)
	upgraded := func(_ *testNode, s *cluster.State) { s.Version++ }
	notUpgraded := func(_ *testNode, s *cluster.State) { s.Version = peers.VersionMin }
	grownTo := func(nodes int) change {
		return func(_ *testNode, s *cluster.State) {
			for i := 2; i <= nodes; i++ {
				s.Nodes[fmt.Sprint("n", i)] = cluster.Node{ID: fmt.Sprint("n", i), State: cluster.Member}
			}
		}
	}
	of := func(version int) peers.Hello { return peers.Hello{ID: "new", Version: version} }
	const older = "runs an older release"
	for name, c := range map[string]struct {
		joiner  peers.Hello
		changes []change
		refusal string
	}{
		"an empty node":                        {of(peers.Version), nil, ""},
		"a node with another ID":               {peers.Hello{ID: "other"}, nil, "is other, not new"},
		"a node with the data of a cluster":    {peers.Hello{ID: "new", Incarnation: "first"}, nil, "has the data of a cluster"},
		"a member's ID on another disk":        {peers.Hello{ID: "n2", Version: peers.Version}, []change{grownTo(2)}, "with another data directory"},
		"a node of the last release":           {of(peers.VersionMin), []change{notUpgraded}, ""},
		"an older one":                         {of(peers.VersionMin - 1), nil, older},
		"one that the cluster has left behind": {of(peers.Version), []change{upgraded}, older},
		"a node too many":                      {of(peers.Version), []change{grownTo(cluster.NodesMax)}, "no more are allowed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			s := n.documentWith()
			placeOn(s, "n1")
			for _, change := range c.changes {
				change(n, s)
			}
			n.lead(s)
			c.joiner.Zone = "z"
			joiner, id := startOther(t, c.joiner), strings.Replace(c.joiner.ID, "other", "new", 1)
			for range 2 { // a repetition has the same answer
				if err := n.Join(t.Context(), id, joiner.Peer); !says(err, c.refusal) || isRefusal(err) != (c.refusal != "") {
					t.Fatalf("%T %v", err, err)
				}
			}
			want := s.Nodes[id]
			if c.refusal == "" {
				want = cluster.Node{ID: id, Instance: joiner.Instance, Peer: joiner.Peer, State: cluster.Joining, Zone: "z"}
			}
			if got := n.Document.Applied().Nodes[id]; got != want {
				t.Errorf("the document has %+v, want %+v", got, want)
			}
		})
	}
}

func TestAJoinSaysWhatIsWrongWithTheAddress(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.lead(n.documentWith())
	web, closed := listen(t), listen(t)
	server := &http.Server{Handler: http.NotFoundHandler(), ReadTimeout: time.Second}
	n.background(func(context.Context) { _ = server.Serve(web) })
	defer func() { must(t, server.Close()) }()
	must(t, closed.Close())
	for address, refusal := range map[string]string{web.Addr().String(): isHTTPPort, closed.Addr().String(): "start it there first"} {
		if err := n.Join(t.Context(), "new", address); !says(err, refusal) || !isRefusal(err) {
			t.Errorf("%v, want %q", err, refusal)
		}
	}
}

func TestWhoMayLeave(t *testing.T) {
	for name, c := range map[string]struct {
		others, silent, shardOn, full string
		leaver, refusal               string
	}{
		"one of three":                        {others: "n2 n3", leaver: "n2"},
		"an unknown node":                     {others: "n2 n3", leaver: "n4", refusal: "there is no node n4"},
		"the last one":                        {leaver: "n1", refusal: "the last one that votes"},
		"one that the majority needs":         {others: "n2 n3", silent: "n3", leaver: "n2", refusal: "only 1 of 2 voters"},
		"one that the majority does not need": {others: "n2 n3 n4", silent: "n4", leaver: "n2"},
		"one that is silent":                  {others: "n2 n3", silent: "n3", leaver: "n3"},
		"one whose shard can move":            {others: "n2 n3", shardOn: "n2", leaver: "n2"},
		"one whose shard fits nowhere":        {others: "n2 n3", shardOn: "n1 n2", full: "n3", leaver: "n2", refusal: "has room for shard 0"},
		"the same if it is silent":            {others: "n2 n3 n4", silent: "n2", shardOn: "n1 n2 n4", full: "n3", leaver: "n2"},
		"one whose shard has no majority":     {others: "n2 n3", silent: "n2", shardOn: "n2", leaver: "n2", refusal: "shard 0 has no majority"},
		"one that is not on such a shard":     {others: "n2 n3 n4", silent: "n2", shardOn: "n2", leaver: "n3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			s := n.documentWith(strings.Fields(c.others)...)
			if c.shardOn != "" {
				placeOn(s, strings.Fields(c.shardOn)...)
			}
			n.load = cluster.Load{Free: map[string]int64{}, Bytes: map[int]int64{0: 1}}
			for id := range s.Nodes {
				n.load.Free[id] = 1
			}
			if c.full != "" {
				n.load.Free[c.full] = 0
			}
			if delete(n.load.Free, c.silent); c.silent != "" {
				must(t, n.others[c.silent].port.Close())
			}
			n.lead(s)
			for range 2 { // a repetition has the same answer
				err := n.leave(t.Context(), c.leaver)
				if leaves := n.Document.Applied().Nodes[c.leaver].State == cluster.Leaving; !says(err, c.refusal) || leaves != (c.refusal == "") {
					t.Fatalf("it leaves: %t, %v", leaves, err)
				}
			}
		})
	}
}
