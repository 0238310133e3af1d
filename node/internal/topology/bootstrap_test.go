package topology

import (
	"errors"
	"strings"
	"testing"

	"headcount/cluster"
	"headcount/node/internal/peers"
)

func TestAClusterIsCreatedOnlyIfAllFoundersAreEmpty(t *testing.T) {
	n := newNode(t)
	n.Founders = []peers.Addresses{n.Self, {ID: "n2"}, {ID: "n3"}}
	empty, down := peers.Hello{ID: "n2"}, errors.New("down")
	for name, c := range map[string]struct {
		n2  peers.Hello
		n3  error
		why string
	}{
		"all are empty":               {empty, nil, ""},
		"one does not answer":         {empty, down, "needs all its founders"},
		"another node answers":        {peers.Hello{ID: "n4"}, nil, "is n4, not n2"},
		"one has data":                {peers.Hello{ID: "n2", Incarnation: peers.NotLoaded}, nil, "still loading"},
		"one is in another cluster":   {peers.Hello{ID: "n2", Incarnation: "first"}, nil, "does not know this node"},
		"this node has lost its disk": {peers.Hello{ID: "n2", Incarnation: "first", Known: "old"}, down, "Was the disk lost?"},
		"this node is admitted":       {peers.Hello{ID: "n2", Incarnation: "first", Known: n.Dir.Instance}, down, "was admitted"},
	} {
		why := n.waitsForFounders([]peers.Hello{{}, c.n2, {ID: "n3"}}, []error{nil, nil, c.n3})
		if !strings.Contains(why, c.why) || (why == "") != (c.why == "") {
			t.Errorf("%s: %q", name, why)
		}
	}
}

func TestTheOldestFounderCanReadTheFirstDocument(t *testing.T) {
	n := newNode(t)
	n.Founders = []peers.Addresses{n.Self, {ID: "n2"}}
	n.First = First{Shards: 1, Replicas: 3, Settings: cluster.Settings{
		SegmentsMax: 1, PurgeWithinSeconds: 10, Growth: cluster.Growth{ReplaceAfterSeconds: 600, SplitAuto: true},
	}}
	for version := range peers.Version + 1 {
		b, err := n.firstDocument([]peers.Hello{{}, {Version: version, Zone: "z"}}, 1)
		must(t, err)
		want, placed := cluster.Settings{SegmentsMax: 1}, version >= peers.VersionPlacement
		if placed {
			want.Growth = cluster.Growth{Replicas: 3, ReplaceAfterSeconds: 600, SplitAuto: version >= peers.VersionPreparedSplits}
		}
		if version >= peers.VersionPurges {
			want.PurgeWithinSeconds = 10
		}
		if b.Settings != want || (b.Voters != nil) != placed || (b.Nodes[1].Zone != "") != placed ||
			b.KeepsFindings != (version >= peers.VersionFindings) || b.StoresLeaves != (version >= peers.VersionLeaves) {
			t.Errorf("with a founder of version %d: %+v", version, b)
		}
	}
}
