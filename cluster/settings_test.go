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

// firstFields are those that release 0.1.0 always wrote. A node refuses a field that it does not know, even a zero one.
var firstFields = []string{"segmentsMax", "outboxBytesMax", "historyPoints", "outboxWindowBytesMax", "tickSchedule", "tickTimeZone"}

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
		if option != "omitempty" && !slices.Contains(firstFields, name) {
			t.Errorf("nodes of the last release refuse %s: give it omitempty", f.Name)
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
		c.Cluster.Replicas, c.Cluster.SplitAt.Unstated, c.Write.ProtectedSegments.Unstated = 3, true, true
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
	}{
		{"cluster.segments_max", "7"},
		{"cluster.history_points", "500"},
		{"cluster.replicas", "5"},
		{"cluster.replace_after", "90m"},
		{"cluster.split_at", "64MiB, 2000/s"},
		{"cluster.split_at", "off"},
		{"cluster.purge_within", "2d"},
		{"postgres.outbox_bytes_max", "3GiB"},
		{"postgres.window_bytes_max", "0"},
		{"postgres.window_max", "36h"},
		{"postgres.lag_max", "5s"},
		{"write.protected_segments", `["a, b", "optout"]`},
		{"write.expiry_step", "1h"},
		{"write.expiry_step_applies_to", "all"},
		{"tick.schedule", "5 * * * *"},
		{"tick.time_zone", "Europe/Berlin"},
	} {
		file, rest := parsed(t, c.key, c.value)
		if !reflect.DeepEqual(rest, fixed) {
			t.Errorf("%s is left in the part of the file that takes a restart", c.key)
		}
		change := Setting{Key: c.key, In: file}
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

func TestTheLatestChangeOfAKeyWins(t *testing.T) {
	m := born(t, "n1")
	for i, step := range []struct {
		command           Command
		segments, history uint64
	}{
		{Command{Settings: &Settings{SegmentsMax: 1, HistoryPoints: 1}}, 1, 1},
		{Command{Set: &Setting{Key: "cluster.segments_max", In: Settings{SegmentsMax: 2}}}, 2, 1},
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
	if slices.ContainsFunc(slices.Collect(maps.Keys(shown)), isOutboxKey) {
		t.Errorf("a cluster without PostgreSQL shows %v", shown)
	}
	if shown["cluster.purge_within"] != "7d" {
		t.Errorf("an unstated cluster.purge_within is shown as %q", shown["cluster.purge_within"])
	}
	stated := Command{Set: &Setting{Key: "cluster.purge_within"}} // as in the logs of earlier releases
	if err := apply(m, stated); err != nil || m.State().Settings != (Settings{PurgeWithinSeconds: PurgeWithinDefault}) {
		t.Errorf("once it is stated: %+v, %v", m.State().Settings, err)
	}
}

func TestAScheduleBeginsWhenItIsChanged(t *testing.T) {
	m := born(t, "n1")
	for i, step := range []struct {
		command  Command
		schedule string
		since    int64
	}{
		{Command{Settings: &Settings{TickSchedule: "a"}, SettingsAt: 10}, "a", 10},
		{Command{Set: &Setting{Key: ScheduleKey, In: Settings{TickSchedule: "b"}, At: 20}}, "b", 20},
		{Command{Set: &Setting{Key: ScheduleKey, In: Settings{TickSchedule: "b"}, At: 30}}, "b", 20},
		{Command{Set: &Setting{Key: TimeZoneKey, In: Settings{TickTimeZone: "z"}, At: 40}}, "b", 40},
		{Command{Settings: &Settings{TickSchedule: "c"}, SettingsAt: 50, KeepsHistory: true}, "b", 40},
		{Command{Settings: &Settings{TickSchedule: "c", SegmentsMax: 5}}, "b", 40},
		{Command{Settings: &Settings{TickSchedule: "d"}, SettingsAt: 60}, "d", 60},
	} {
		err := apply(m, step.command)
		if s := m.State(); err != nil || s.Settings.TickSchedule != step.schedule || s.TicksSince != step.since {
			t.Fatalf("step %d: %q since %d, %v", i, s.Settings.TickSchedule, s.TicksSince, err)
		}
	}
}
