package cluster

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"headcount/internal/config"
)

// released has the first version of the protocol that knows each field of the releases up to version 9.
var released = map[string]int{
	"segmentsMax": 0, "outboxBytesMax": 0, "historyPoints": 0, "outboxWindowBytesMax": 0, "outboxWindowSeconds": 0,
	"tickSchedule": 0, "tickTimeZone": 0,
	"replicas": 4, "replaceAfterSeconds": 4, "splitBytes": 4, "splitRate": 4, "splitAuto": 5, "purgeWithinSeconds": 6,
}

func TestEveryFieldOfSettingsHasAnEntry(t *testing.T) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[Settings]()) {
		name, option, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous || name == "-" {
			continue
		}
		var s Settings
		sample := map[reflect.Kind]string{reflect.String: `"x"`, reflect.Bool: "true"}[f.Type.Kind()]
		if sample == "" {
			sample = "1"
		}
		if err := json.Unmarshal([]byte(`{"`+name+`":`+sample+`}`), &s); err != nil {
			t.Fatal(err)
		}
		keys := Settings{}.Differences(s)
		if len(keys) != 1 {
			t.Errorf("%s must have one entry in Settings.table, and has %q", f.Name, keys)
			continue
		}
		if inGrowth := s.Growth != (Growth{}); IsGrowthKey(keys[0]) != inGrowth {
			t.Errorf("%s lies in Growth: %t, and its entry says otherwise", f.Name, inGrowth)
		}
		switch version, old := released[name]; {
		case old && s.Version() != version:
			t.Errorf("%s came with version %d, and its entry says %d", f.Name, version, s.Version())
		case !old && (s.Version() <= 9 || option != "omitempty"):
			t.Errorf("older nodes refuse %s: give it omitempty, and its entry a new version", f.Name)
		}
	}
}

// An entry that names another key's field in the configuration shows that key's default.
func TestDefaultsAreShownAsTheFileHasThem(t *testing.T) {
	defaults := config.Default()
	defaults.Cluster.Replicas = 3
	s, _ := SettingsOf(*defaults)
	shown := s.Show()
	for _, key := range SettingKeys() {
		c, err := config.DefaultWith(key, shown[key])
		if err != nil {
			t.Fatal(err)
		}
		c.Cluster.Replicas, c.Cluster.SplitAt.Unstated = 3, true
		if !reflect.DeepEqual(c, defaults) {
			t.Errorf("the default of %s is shown as %q", key, shown[key])
		}
	}
}

// parsed returns the settings of a file that has one key, and the rest of it.
func parsed(t *testing.T, key, value string) (Settings, config.Config) {
	t.Helper()
	c, err := config.DefaultWith(key, value)
	if err != nil {
		t.Fatal(err)
	}
	return SettingsOf(*c)
}

func TestAKeyChangesOnlyItsOwnSetting(t *testing.T) {
	before, fixed := parsed(t, "cluster.replicas", "3")
	before.SplitUnstated = false
	for _, c := range []struct {
		key, value string
		version    int
	}{
		{"cluster.segments_max", "7", 0},
		{"cluster.history_points", "500", 0},
		{"cluster.replicas", "5", 4},
		{"cluster.replace_after", "90m", 4},
		{"cluster.split_at", "64MiB, 2000/s", 4},
		{"cluster.split_at", "off", 4},
		{"cluster.purge_within", "2d", 6},
		{"postgres.outbox_bytes_max", "3GiB", 0},
		{"postgres.window_bytes_max", "0", 0},
		{"postgres.window_max", "36h", 0},
		{"postgres.lag_max", "5s", 15},
		{"write.protected_segments", `["a, b", "optout"]`, 18},
		{"write.expiry_step", "1h", 20},
		{"write.expiry_step_applies_to", "all", 20},
		{"tick.schedule", "5 * * * *", 0},
		{"tick.time_zone", "Europe/Berlin", 0},
	} {
		file, rest := parsed(t, c.key, c.value)
		if !reflect.DeepEqual(rest, fixed) {
			t.Errorf("%s is left in the part of the file that takes a restart", c.key)
		}
		change, version := NewSetting(c.key, file)
		if version != c.version || change.In.Version() > version {
			t.Errorf("%+v needs version %d, and its command %d", c, version, change.In.Version())
		}
		want := before.Show()
		want[c.key] = c.value
		for _, command := range []Command{{Set: &change}, {Settings: &file}} {
			m := MachineOf(&State{Birth: &Birth{Shards: 1}, Settings: before})
			if err := apply(m, command); err != nil || !maps.Equal(m.State().Settings.Show(), want) {
				t.Errorf("%s gives %v, %v", command.Encode(), m.State().Settings.Show(), err)
			}
		}
	}
}

func TestSplittingForAGainNeedsALaterVersionThanItsKey(t *testing.T) {
	file, _ := parsed(t, "cluster.split_at", "auto")
	if change, version := NewSetting("cluster.split_at", file); version != 5 || !change.In.SplitAuto {
		t.Errorf("%+v needs version %d", change, version)
	}
}

func TestTheLatestChangeOfAKeyWins(t *testing.T) {
	m := born(t, "n1")
	for i, step := range []struct {
		command           Command
		segments, history uint64
	}{
		{Command{Settings: &Settings{SegmentsMax: 1, HistoryPoints: 1}}, 1, 1},
		{Command{Set: &Setting{"cluster.segments_max", Settings{SegmentsMax: 2}}}, 2, 1},
		{Command{Settings: &Settings{SegmentsMax: 1, HistoryPoints: 3}}, 2, 3},
		{Command{Settings: &Settings{SegmentsMax: 4, HistoryPoints: 3}}, 4, 3},
	} {
		err := apply(m, step.command)
		if got := m.State().Settings; err != nil || got != (Settings{SegmentsMax: step.segments, HistoryPoints: step.history}) {
			t.Fatalf("step %d: %+v, %v", i, got, err)
		}
	}
}

func TestSettingsThatAreNotInUse(t *testing.T) {
	m := born(t, "n1")
	for key, refusal := range map[string]string{"postgres.window_max": "copies nothing", "cluster.shards": "no setting"} {
		if err := apply(m, Command{Set: &Setting{Key: key}}); err == nil || !strings.Contains(err.Error(), refusal) {
			t.Errorf("setting %s: %v", key, err)
		}
	}
	shown := m.State().Settings.Show()
	if slices.ContainsFunc(slices.Collect(maps.Keys(shown)), func(key string) bool { return IsGrowthKey(key) || isOutboxKey(key) }) {
		t.Errorf("a cluster without a placement and PostgreSQL shows %v", shown)
	}
	if shown["cluster.purge_within"] != "7d" {
		t.Errorf("an unstated cluster.purge_within is shown as %q", shown["cluster.purge_within"])
	}
	if err := apply(m, StatePurgeWithin()); err != nil || m.State().Settings != (Settings{PurgeWithinSeconds: PurgeWithinDefault}) {
		t.Errorf("once it is stated: %+v, %v", m.State().Settings, err)
	}
}
