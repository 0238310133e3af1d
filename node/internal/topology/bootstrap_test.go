package topology

import (
	"errors"
	"strings"
	"testing"

	"headcount/node/internal/peers"
)

func TestAClusterIsCreatedOnlyIfAllFoundersAreEmpty(t *testing.T) {
	n := newNode(t)
	n.Founders = []peers.Addresses{n.Self, {ID: "n2"}, {ID: "n3"}}
	empty, down := peers.Hello{ID: "n2", Version: peers.VersionMin}, errors.New("down")
	for name, c := range map[string]struct {
		n2  peers.Hello
		n3  error
		why string
	}{
		"all are empty":               {empty, nil, ""},
		"one does not answer":         {empty, down, "needs all its founders"},
		"another node answers":        {peers.Hello{ID: "n4"}, nil, "is n4, not n2"},
		"one is too old":              {peers.Hello{ID: "n2", Version: peers.VersionMin - 1}, nil, "upgrade it first"},
		"one has data":                {peers.Hello{ID: "n2", Incarnation: peers.NotLoaded}, nil, "still loading"},
		"one is in another cluster":   {peers.Hello{ID: "n2", Incarnation: "first"}, nil, "does not know this node"},
		"this node has lost its disk": {peers.Hello{ID: "n2", Incarnation: "first", Known: "old"}, down, "Was the disk lost?"},
		"this node is admitted":       {peers.Hello{ID: "n2", Incarnation: "first", Known: n.Dir.Instance}, down, "was admitted"},
	} {
		why := n.waitsForFounders([]peers.Hello{{}, c.n2, {ID: "n3", Version: peers.Version}}, []error{nil, nil, c.n3})
		if !strings.Contains(why, c.why) || (why == "") != (c.why == "") {
			t.Errorf("%s: %q", name, why)
		}
	}
}

func TestTheOldestFounderCanReadTheFirstDocument(t *testing.T) {
	n := newNode(t)
	n.Founders = []peers.Addresses{n.Self, {ID: "n2"}}
	n.First = First{Shards: 1, Replicas: 3}
	b, err := n.firstDocument([]peers.Hello{{}, {Version: peers.VersionMin, Zone: "z"}}, 1)
	must(t, err)
	if b.Version != peers.VersionMin || !b.StoresLeaves || b.Settings.Replicas != 3 || len(b.Voters) != 1 || b.Nodes[1].Zone != "z" {
		t.Errorf("%+v", b)
	}
}
