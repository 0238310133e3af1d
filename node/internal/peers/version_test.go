package peers

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"headcount/cluster"
	"headcount/internal/config"
)

func TestTheClusterHasTheVersionOfItsOldestNode(t *testing.T) {
	for name, c := range map[string]struct {
		versions map[string]int // of those that are heard
		placed   bool
		lowest   int
		refusal  string // of what needs VersionPurges
	}{
		"all are upgraded":            {map[string]int{"n2": Version, "n3": Version}, false, Version, ""},
		"the others are newer":        {map[string]int{"n2": Version + 1, "n3": Version + 1}, false, Version, ""},
		"one has just the version":    {map[string]int{"n2": VersionPurges, "n3": Version}, false, VersionPurges, ""},
		"one is older":                {map[string]int{"n2": Version, "n3": VersionPurges - 1}, false, VersionPurges - 1, "n3 runs an older release"},
		"one reports no version":      {map[string]int{"n2": 0, "n3": Version}, false, 1, "n2 runs an older release"},
		"one is not heard":            {map[string]int{"n3": Version}, false, 1, "n2 does not answer"},
		"the document vouches for it": {map[string]int{"n3": Version}, true, VersionPlacement, "n2 does not answer"},
	} {
		n := startAlone(t)
		if s := *n.Document.Newest(); c.placed {
			s.Shards = []cluster.Shard{{}}
			n.apply(s)
		}
		for id, version := range c.versions {
			n.hear(Report{Node: id, Version: version})
		}
		if lowest, err := n.LowestVersion(), n.AllHave(VersionPurges); lowest != c.lowest || !says(err, c.refusal) {
			t.Errorf("%s: version %d, %v", name, lowest, err)
		}
		if both := n.Has("n2", VersionPurges) && n.Has("n3", VersionPurges); both != (c.refusal == "") {
			t.Errorf("%s: each has the version: %t", name, both)
		}
	}
}

func TestWhichVersionCanReadADocument(t *testing.T) {
	auto, purge := cluster.Settings{Growth: cluster.Growth{SplitAuto: true}}, cluster.Settings{PurgeWithinSeconds: 10}
	for _, c := range []struct {
		document cluster.State
		want     int
	}{
		{cluster.State{Settings: cluster.Settings{SegmentsMax: 1, OutboxWindowSeconds: 1}}, 1},
		{cluster.State{Shards: []cluster.Shard{{}}}, VersionPlacement},
		{cluster.State{PreparesSplits: true}, VersionPreparedSplits},
		{cluster.State{Settings: auto, FromFile: new(cluster.Settings)}, VersionPreparedSplits},
		{cluster.State{FromFile: &auto}, VersionPreparedSplits},
		{cluster.State{Settings: purge, PreparesSplits: true}, VersionPurges},
		{cluster.State{NeedsResync: true}, VersionPurges},
		{cluster.State{Resynced: new(cluster.Resync)}, VersionPurges},
		{cluster.State{KeepsFindings: true, Settings: purge}, VersionFindings},
		{cluster.State{RoundsExpiries: true, KeepsFindings: true}, VersionRounding},
		{cluster.State{StoresLeaves: true, RoundsExpiries: true}, VersionLeaves},
	} {
		if got := VersionToRead(&c.document); got != c.want {
			t.Errorf("%s: version %d, want %d", mustJSON(c.document), got, c.want)
		}
	}
}

func TestThisProgramHasTheVersionOfEverySetting(t *testing.T) {
	defaults, _ := cluster.SettingsOf(*config.Default())
	for _, key := range cluster.SettingKeys() {
		if _, version := cluster.NewSetting(key, defaults); version > Version {
			t.Errorf("%s needs version %d: raise Version", key, version)
		}
	}
}

func TestWhenAVersionIsInForce(t *testing.T) {
	for name, c := range map[string]struct {
		document func(*cluster.State)
		reported int // by the other nodes; 0: they are not heard
		version  int
		refusal  string
	}{
		"the document has it":              {func(s *cluster.State) { s.Version = Version }, 0, Version, ""},
		"the document has an earlier one":  {func(s *cluster.State) { s.Version = Version060 }, Version060, Version070, "runs an older release"},
		"only the reports have it":         {func(*cluster.State) {}, Version, Version, "not noted yet"},
		"reports do for an early version":  {func(*cluster.State) {}, VersionPurges, VersionPurges, ""},
		"but not while nodes are away":     {func(*cluster.State) {}, 0, VersionPurges, "does not answer"},
		"reports do not do for rounding":   {func(*cluster.State) {}, Version, VersionRounding, "not noted yet"},
		"release 0.4.0 has noted rounding": {func(s *cluster.State) { s.RoundsExpiries = true }, 0, VersionRounding, ""},
		"a segment has been replaced":      {func(s *cluster.State) { s.Replaced = []string{"key"} }, 0, VersionLists, ""},
	} {
		n := startAlone(t)
		s := *n.Document.Newest()
		c.document(&s)
		n.apply(s)
		if c.reported > 0 {
			n.hear(Report{Node: "n2", Version: c.reported})
			n.hear(Report{Node: "n3", Version: c.reported})
		}
		if inForce, err := n.InForce(c.version), n.Require(c.version); inForce != (c.refusal == "") || !says(err, c.refusal) {
			t.Errorf("%s: in force: %t, %v", name, inForce, err)
		}
	}
}

func TestAReleaseRaisesTheVersionAtMostOnce(t *testing.T) {
	page, err := os.ReadFile("../../../docs/UPGRADING.md")
	if err != nil {
		t.Fatal(err)
	}
	lastTwo := regexp.MustCompile(`(?m)^\| Protocol version .*\| (\d+) \| (\d+) \|$`).FindStringSubmatch(string(page))
	if lastTwo == nil {
		t.Fatal("UPGRADING.md has no table of protocol versions")
	}
	released, _ := strconv.Atoi(lastTwo[1])
	if lastTwo[2] != strconv.Itoa(Version) || Version > released+1 {
		t.Errorf("Version is %d, and UPGRADING.md has %s after the last release's %d", Version, lastTwo[2], released)
	}
}
