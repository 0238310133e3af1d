package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Settings are the limits and schedules that all nodes must agree on.
type Settings struct {
	SegmentsMax    uint64 `json:"segmentsMax"`    // per shard
	OutboxBytesMax uint64 `json:"outboxBytesMax"` // per shard; 0: nothing is copied to PostgreSQL
	HistoryPoints  uint64 `json:"historyPoints"`

	OutboxWindowBytesMax uint64 `json:"outboxWindowBytesMax"`          // per shard, of what PostgreSQL has
	OutboxWindowSeconds  uint64 `json:"outboxWindowSeconds,omitempty"` // the same by age; 0: however old

	PurgeWithinSeconds int64 `json:"purgeWithinSeconds,omitempty"` // see [Settings.PurgeWithin]

	TickSchedule string `json:"tickSchedule"`
	TickTimeZone string `json:"tickTimeZone"`

	Growth
}

// PurgeWithinDefault is 7 days, in seconds.
const PurgeWithinDefault = 7 * 24 * 60 * 60

// PurgeWithin returns cluster.purge_within, in seconds. Older programs refuse the field, so a cluster that was upgraded
// leaves it out while it has the default, until a shard first has to trim its window.
func (s Settings) PurgeWithin() int64 { return cmp.Or(s.PurgeWithinSeconds, PurgeWithinDefault) }

// StatePurgeWithin returns a command that writes cluster.purge_within into the document, with the value that is in force.
func StatePurgeWithin() Command { return Command{Set: &Setting{Key: "cluster.purge_within"}} }

// Growth is the settings of placement and splitting. They are zero in a cluster without [State.Shards].
type Growth struct {
	Replicas            int   `json:"replicas,omitempty"`            // of each shard
	ReplaceAfterSeconds int64 `json:"replaceAfterSeconds,omitempty"` // 0: never
	SplitBytes          int64 `json:"splitBytes,omitempty"`          // of a shard's memberships; 0: at no size
	SplitRate           int64 `json:"splitRate,omitempty"`           // a shard's writes per second; 0: at no rate
	SplitAuto           bool  `json:"splitAuto,omitempty"`           // for a gain, in place of both. Older programs refuse it

	// SplitUnstated says that cluster.yml leaves split_at out. It is never replicated.
	SplitUnstated bool `json:"-"`
}

// IsGrowthKey reports whether a key of cluster.yml is one of [Growth].
func IsGrowthKey(key string) bool {
	return key == "cluster.replicas" || key == "cluster.replace_after" || key == "cluster.split_at"
}

// Setting is a change of one of them by an operator. It holds until the next, or until that key changes in
// cluster.yml.
type Setting struct {
	Key string   `json:"key"` // as in cluster.yml
	In  Settings `json:"in"`  // has its value; the others mean nothing
}

// copySetting has, for each key of cluster.yml, what copies its value.
var copySetting = map[string]func(to *Settings, from Settings){
	"cluster.replicas":          func(to *Settings, from Settings) { to.Replicas = cmp.Or(from.Replicas, to.Replicas) }, // 0 asks for no change
	"cluster.replace_after":     func(to *Settings, from Settings) { to.ReplaceAfterSeconds = from.ReplaceAfterSeconds },
	"cluster.split_at":          copySplitAt,
	"cluster.segments_max":      func(to *Settings, from Settings) { to.SegmentsMax = from.SegmentsMax },
	"cluster.purge_within":      func(to *Settings, from Settings) { to.PurgeWithinSeconds = from.PurgeWithinSeconds },
	"cluster.history_points":    func(to *Settings, from Settings) { to.HistoryPoints = from.HistoryPoints },
	"postgres.outbox_bytes_max": func(to *Settings, from Settings) { to.OutboxBytesMax = from.OutboxBytesMax },
	"postgres.window_bytes_max": func(to *Settings, from Settings) { to.OutboxWindowBytesMax = from.OutboxWindowBytesMax },
	"postgres.window_max":       func(to *Settings, from Settings) { to.OutboxWindowSeconds = from.OutboxWindowSeconds },
	"tick.schedule":             func(to *Settings, from Settings) { to.TickSchedule = from.TickSchedule },
	"tick.time_zone":            func(to *Settings, from Settings) { to.TickTimeZone = from.TickTimeZone },
}

func copySplitAt(to *Settings, from Settings) {
	to.SplitBytes, to.SplitRate, to.SplitAuto = from.SplitBytes, from.SplitRate, from.SplitAuto
}

// SettingKeys lists the keys of cluster.yml that are replicated, sorted.
func SettingKeys() []string { return slices.Sorted(maps.Keys(copySetting)) }

// Differences lists the keys that have other values there.
func (s Settings) Differences(other Settings) []string {
	return slices.DeleteFunc(SettingKeys(), func(key string) bool {
		changed := s
		copySetting[key](&changed, other)
		return changed == s
	})
}

// WithOutboxOf returns the settings with those of the copy to PostgreSQL taken from others.
func (s Settings) WithOutboxOf(other Settings) Settings {
	s.OutboxBytesMax, s.OutboxWindowBytesMax, s.OutboxWindowSeconds = other.OutboxBytesMax, other.OutboxWindowBytesMax, other.OutboxWindowSeconds
	return s
}

// FileSettings returns what cluster.yml said last.
func (s *State) FileSettings() Settings { return *cmp.Or(s.FromFile, &s.Settings) }

// takeFile takes the keys that have changed in cluster.yml.
func (s *State) takeFile(file Settings) {
	for _, key := range s.FileSettings().Differences(file) {
		copySetting[key](&s.Settings, file)
	}
	if s.FromFile != nil {
		s.FromFile = &file
	}
}

func (s *State) set(one Setting) error {
	switch {
	case copySetting[one.Key] == nil:
		return refuse("there is no setting %q", one.Key)
	case strings.HasPrefix(one.Key, "postgres.") && s.Settings.OutboxBytesMax == 0:
		return refuse("this cluster copies nothing to PostgreSQL: give the nodes postgres.url first")
	}
	s.FromFile = new(s.FileSettings())
	one.In.PurgeWithinSeconds = cmp.Or(one.In.PurgeWithinSeconds, s.Settings.PurgeWithin()) // see [StatePurgeWithin]
	copySetting[one.Key](&s.Settings, one.In)
	return nil
}
