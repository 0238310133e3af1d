package peers

import (
	"testing"

	"headcount/cluster"
	"headcount/config"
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
		"one is older":                {map[string]int{"n2": Version, "n3": VersionPurges - 1}, false, VersionPurges - 1, "n3 runs an older program"},
		"one reports no version":      {map[string]int{"n2": 0, "n3": Version}, false, 1, "n2 runs an older program"},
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
