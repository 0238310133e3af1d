package groups

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headcount/fsm"
	"headcount/node/internal/datadir"
	"headcount/raftgroup"
)

func newMachine() *fsm.Machine { return fsm.New(fsm.Config{BucketSeconds: 60, BlockBytes: 1 << 10}) }

// withShard returns the only node of a cluster, which has shard 0 on disk.
func withShard(t *testing.T) *testNode {
	n := newCluster(t, 1)[0]
	must(t, raftgroup.Seed(n.seedOptions(0, newMachine()), 1, "n1"))
	return n
}

func TestWhatIsOpened(t *testing.T) {
	const shard = "shard-0"
	type change func(*testNode) error
	remember := func(n *testNode) error { return n.Dir.Remember(shard) }
	remove := func(n *testNode) error { return os.RemoveAll(filepath.Join(n.Dir.Groups(), shard)) }
	outdate := func(n *testNode) error { return n.Dir.Bar(datadir.Bar{Why: "an older copy"}, shard) }
	keep := func(n *testNode) error { _ = n.Keep(shard, errors.New("entry 7")); return nil }
	block := func(n *testNode) error { return os.WriteFile(filepath.Join(n.Dir.Groups(), shard), nil, 0o600) }
	garble := func(n *testNode) error {
		states, err := filepath.Glob(filepath.Join(n.Dir.Groups(), shard, "snapshots", "*", "state.bin"))
		if len(states) != 1 {
			return errors.Join(err, errors.New("no snapshot to damage"))
		}
		return os.WriteFile(states[0], []byte("garbage"), 0o600)
	}
	for name, c := range map[string]struct {
		changes []change
		healed  bool
		want    string
	}{
		"intact data":                {[]change{remember}, false, "whole"},
		"a replica that begins":      {[]change{remove}, false, "empty"},
		"data that is gone":          {[]change{remember, remove}, false, "damaged"},
		"data that was set aside":    {[]change{remember, remove}, true, "empty"},
		"a damaged snapshot":         {[]change{remember, garble}, false, "damaged"},
		"an older copy":              {[]change{outdate}, false, "damaged"},
		"lost writes":                {[]change{keep}, true, "kept"},
		"lost writes in an old copy": {[]change{keep, outdate}, false, "kept"},
		"a file in its place":        {[]change{remember, remove, block}, false, "an error that healing does not mend"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := withShard(t)
			for _, change := range c.changes {
				must(t, change(n))
			}
			group, err := n.OpenShard(0, newMachine(), false, c.healed)
			got := "an error that healing does not mend"
			if d := DamageOf(err); d != nil && d.Group == shard {
				got = map[bool]string{false: "damaged", true: "kept"}[d.kept]
			} else if err == nil {
				got = map[bool]string{false: "whole", true: "empty"}[group.WasEmpty()]
				must(t, group.Close())
			}
			if got != c.want {
				t.Errorf("%s (%v), want %s", got, err, c.want)
			}
		})
	}
}

func TestRemovingAShardSetsOnlyLostWritesAside(t *testing.T) {
	for name, c := range map[string]struct {
		bar  *datadir.Bar
		left []string
	}{
		"intact":      {nil, []string{"cluster"}},
		"outdated":    {&datadir.Bar{Why: "an older copy"}, []string{"cluster"}},
		"lost writes": {&datadir.Bar{Why: "entry 7", LostAt: 1234}, []string{"cluster", "damaged-shard-0-lost-1234"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := withShard(t)
			must(t, n.Dir.Remember("shard-0"))
			if c.bar != nil {
				must(t, n.Dir.Bar(*c.bar, "shard-0"))
			}
			must(t, n.RemoveShard(0))
			if n.HasShard(0) || !slices.Equal(n.onDisk(), c.left) {
				t.Errorf("it has the shard: %t; on disk are %v", n.HasShard(0), n.onDisk())
			}
			group, err := n.OpenShard(0, newMachine(), false, false) // as when the shard moves back
			must(t, err)
			must(t, group.Close())
		})
	}
}

func TestANodeHasAShardThatIsOnDiskOrShouldBe(t *testing.T) {
	n := withShard(t)
	must(t, n.Dir.Remember("shard-1"))
	if got := []bool{n.HasShard(0), n.HasShard(1), n.HasShard(2)}; !slices.Equal(got, []bool{true, true, false}) {
		t.Errorf("one on disk, one that is gone, and one that it never had: %v", got)
	}
}

func TestANodeHasDataFromItsFirstEntryOn(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1")
	if n.run(false); n.HasData() {
		t.Error("an empty cluster group counts as data")
	}
	must(t, n.Cluster().Bootstrap("n1"))
	if n.Remember(t.Context(), n.Cluster()); !n.HasData() || !n.Dir.Knows(ClusterName) {
		t.Errorf("it has data: %t, and would miss it: %t", n.HasData(), n.Dir.Knows(ClusterName))
	}
	if !newCluster(t, 1)[0].HasData() {
		t.Error("a stored document does not count as data while the group is closed")
	}
}

func TestAShardIsSeededWithoutADraftThatIsOfNoUse(t *testing.T) {
	n := withShard(t)
	draft, err := n.DraftShard(newMachine(), 1, []string{"n1"})
	must(t, err)
	must(t, n.SeedShard(1, newMachine(), []string{"n1"}, draft)) // not the machine that the draft is of
	if got := strings.Join(n.onDisk(), " "); got != "cluster shard-0 shard-1" {
		t.Errorf("on disk are %s", got)
	}
}

func TestALeaderHandsOver(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3)
	for _, n := range nodes {
		n.run(false)
	}
	eventually(t, "another node leads", func() bool { // a transfer may time out on a busy machine
		leader := leaderOf(t, nodes...)
		leader.HandOverAll(t.Context())
		return !leader.Cluster().IsLeader()
	})
}
